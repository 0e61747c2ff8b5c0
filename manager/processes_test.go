package manager

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// stalledSocket is a transport whose Send blocks until release is closed.
type stalledSocket struct {
	onSend  func()
	release chan struct{}
}

func (s stalledSocket) Send(node.Name, []byte) error {
	s.onSend()
	<-s.release
	return nil
}

func (stalledSocket) Absent(context.Context, node.Name) bool { return false }
func (stalledSocket) MaxFrame() int                          { return 1 << 20 }

func TestStalledMessagesDoNotBlockHeartbeats(t *testing.T) {
	sending := make(chan struct{})
	socket := stalledSocket{sync.OnceFunc(func() { close(sending) }), make(chan struct{})}
	system, err := proc.New(proc.Options{Node: "n1@a", RunID: proc.RunID(uuid.NewString()), Transport: socket})
	if err != nil {
		t.Fatal(err)
	}
	p := &processes{System: system, news: make(chan func(), 1)}
	defer p.start()()
	defer close(socket.release)
	go func() { _ = p.Connect(t.Context(), "n2@b") }()
	<-sending

	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 3 {
			p.heard(machine.Heartbeat{Node: "n3@c", Process: "run"})
			p.lost("n3@c")
		}
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Error("heartbeats wait for the socket of the messages")
	}
}
