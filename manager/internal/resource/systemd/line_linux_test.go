package systemd

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	wire "github.com/godbus/dbus/v5"

	"github.com/regent/regent/tests/kit/wait"
)

// fake plays systemd's private socket. It sends a signal before each answer, and leaves the first message unanswered.
type fake struct {
	accepted, open atomic.Int32
	onCall         func(method string) (hangUp bool)
}

func newFake(t *testing.T, onCall func(method string) (hangUp bool)) *fake {
	l, err := net.Listen("unix", "") // the kernel chooses a name
	if err != nil {
		t.Fatal(err)
	}
	f, real := &fake{onCall: onCall}, private
	private = &exchange{socket: l.Addr().String()}
	t.Cleanup(func() {
		private = real
		_ = l.Close()
	})
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			f.accepted.Add(1)
			f.open.Add(1)
			go f.serve(conn)
		}
	}()
	return f
}

func (f *fake) serve(conn net.Conn) {
	defer f.open.Add(-1)
	defer func() { _ = conn.Close() }()
	in := bufio.NewReader(conn)
	for _, answer := range []string{"REJECTED EXTERNAL\r\n", "OK 00\r\n", ""} {
		_, _ = in.ReadString('\n')
		_, _ = io.WriteString(conn, answer)
	}
	_, _ = wire.DecodeMessage(in)
	for call, err := wire.DecodeMessage(in); err == nil; call, err = wire.DecodeMessage(in) {
		method := call.Headers[wire.FieldMember].Value().(string)
		if method != "Ping" && f.onCall(method) {
			return
		}
		signal := wire.Message{Type: wire.TypeSignal, Headers: call.Headers, Body: []any{strings.Repeat("x", 5001)}}
		signal.Headers[wire.FieldSignature] = wire.MakeVariant(wire.SignatureOf(""))
		reply := wire.Message{Type: wire.TypeMethodReply, Headers: map[wire.HeaderField]wire.Variant{wire.FieldReplySerial: wire.MakeVariant(call.Serial())}}
		if signal.EncodeTo(conn, binary.LittleEndian) != nil || reply.EncodeTo(conn, binary.LittleEndian) != nil {
			return
		}
	}
}

func TestAHundredUnitsShareOneConnectionAndFewReloads(t *testing.T) {
	const units = 100
	asked := reloadsAsked.Load() + units
	var reloads atomic.Int32
	f := newFake(t, func(method string) bool {
		if method == "Reload" {
			reloads.Add(1)
			wait.Within(wait.Patience, func() bool { return reloadsAsked.Load() == asked })
		}
		return false
	})
	var connected, done sync.WaitGroup
	connected.Add(units)
	for range units {
		done.Go(func() {
			if err := With(t.Context(), "a.service", Forever, func(c Conn) error {
				err := c.ResetFailed()
				connected.Done()
				connected.Wait()
				return errors.Join(err, c.Reload())
			}); err != nil {
				t.Error(err)
			}
		})
	}
	done.Wait()
	if f.accepted.Load() != 1 || reloads.Load() > 2 {
		t.Errorf("got %d connections and %d reloads", f.accepted.Load(), reloads.Load())
	}
}

func TestBrokenConnectionsAreRepeatedAndLeaveNothing(t *testing.T) {
	var calls atomic.Int32
	f := newFake(t, func(string) bool { return calls.Add(1)%2 == 1 })
	goroutines := runtime.NumGoroutine()
	for range 10 {
		if err := With(t.Context(), "a.service", wait.Patience, Conn.ResetFailed); err != nil {
			t.Fatal(err)
		}
	}
	wait.For(t, "nothing is left", func() bool { return f.open.Load() == 0 && runtime.NumGoroutine() <= goroutines })
}

func TestASystemdThatHangsIsSilent(t *testing.T) {
	newFake(t, func(string) bool {
		<-t.Context().Done()
		return true
	})
	if err := With(t.Context(), "a.service", 100*time.Millisecond, Conn.ResetFailed); !errors.Is(err, ErrSilent) {
		t.Errorf("got %v", err)
	}
}
