package bus

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

func startMessenger(t *testing.T, nc *nats.Conn) (m *Messenger, stop func()) {
	t.Helper()
	m = NewMessenger(nc, "default", "a@h")
	stop, err := m.Listen(func([]byte) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return m, stop
}

func TestMessengerDeliversFramesInOrder(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a, stopSender := startMessenger(t, dial(t, s).NATS())
	b := NewMessenger(dial(t, s).NATS(), "default", "b@h")
	got := make(chan []byte, 1000)
	stop, err := b.Listen(func(f []byte) { got <- f })
	if err != nil {
		t.Fatal(err)
	}
	frame := []byte{0} // Send must copy the frame
	for i := range 1000 {
		frame[0] = byte(i)
		if err := a.Send("b@h", frame); err != nil {
			t.Fatal(err)
		}
	}
	stopSender() // stopping must publish the queued frames
	for i := range 1000 {
		select {
		case f := <-got:
			if !bytes.Equal(f, []byte{byte(i)}) {
				t.Fatalf("frame %d is %v", i, f)
			}
		case <-time.After(20 * time.Second):
			t.Fatalf("frame %d has not come", i)
		}
	}
	stop()
	if err := a.Send("b@h", make([]byte, a.MaxFrame()+1)); !errors.Is(err, nats.ErrMaxPayload) {
		t.Errorf("too large: %v", err)
	}
	if a.MaxFrame() != 1<<20 {
		t.Errorf("largest frame: %d", a.MaxFrame())
	}
}

func TestNodeIsAbsentUntilItAnswersPings(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	conn := dial(t, s)
	m, _ := startMessenger(t, conn.NATS())
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	wait.For(t, "an unknown node is reported as absent", func() bool { return m.Absent(ctx, "b@h") })
	stop, err := New(dial(t, s), "default", "b@h", "agent").AnswerPings()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	wait.For(t, "the node is there", func() bool { return !m.Absent(ctx, "b@h") })
	wait.For(t, "the node names its process", func() bool { a, _ := m.Ping(ctx, "b@h"); return a == "agent" })
	if none, _ := m.Ping(ctx, "c@h"); none != "" {
		t.Errorf("an unknown node has the process %q", none)
	}
	conn.Close()
	wait.For(t, "Send fails without a connection", func() bool { return m.Send("b@h", nil) != nil })
}

// stallingSocket writes nothing while the test holds the lock.
type stallingSocket struct {
	net.Conn
	stall *sync.Mutex
}

func (s stallingSocket) Write(b []byte) (int, error) {
	s.stall.Lock()
	defer s.stall.Unlock()
	return s.Conn.Write(b)
}

func TestStalledSocketNeitherBlocksSendersNorFillsMemory(t *testing.T) {
	checkLeaks(t)
	var stall sync.Mutex
	nc, err := nats.Connect(natstest.Start(t, &server.Options{}).ClientURL(), nats.Timeout(time.Minute), nats.SetCustomDialer(dialFunc(func(network, addr string) (net.Conn, error) {
		socket, err := net.Dial(network, addr)
		return stallingSocket{socket, &stall}, err
	})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	m, _ := startMessenger(t, nc)
	stall.Lock()
	watchdog := time.AfterFunc(20*time.Second, stall.Unlock)
	frame := make([]byte, m.MaxFrame())
	for sent := 0; err == nil && sent <= 2*unsentBytesMax; sent += m.MaxFrame() { // twice the limit, because the publishing goroutine may already have taken one full queue
		err = m.Send("b@h", frame)
	}
	if !watchdog.Stop() {
		t.Fatal("the sender has waited for the socket")
	}
	stall.Unlock()
	if !errors.Is(err, errStalled) {
		t.Errorf("got %v, want %v", err, errStalled)
	}
	wait.For(t, "Send works again", func() bool { return m.Send("b@h", nil) == nil })
}

func TestSendWorksAgainAfterAReconnect(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	samePort := onPort(s)
	m, _ := startMessenger(t, dial(t, s).NATS())
	s.Shutdown()
	wait.For(t, "Send fails", func() bool { return m.Send("b@h", nil) != nil })
	natstest.Start(t, &server.Options{}, samePort)
	wait.For(t, "Send works again", func() bool { return m.Send("b@h", nil) == nil })
}
