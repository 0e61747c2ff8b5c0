package systemd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	wire "github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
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

func TestAStandInWaitsForATurnAndGivesItBack(t *testing.T) {
	dir := t.TempDir()
	path := func(n int) string { return filepath.Join(dir, strconv.Itoa(n)) }
	countFree := func() (free int) {
		ctx, unlock := context.WithCancel(t.Context())
		defer unlock()
		for n := range turns {
			if lockUntil(ctx, path(n), unix.LOCK_SH|unix.LOCK_NB) == nil {
				free++
			}
		}
		return free
	}
	for _, givesUp := range []bool{false, true} {
		others, endOthers := context.WithCancel(t.Context())
		for n := range turns {
			check(t, lockUntil(others, path(n), unix.LOCK_EX))
		}
		own, endOwn := context.WithCancel(t.Context())
		done := async.Go(func() { awaitTurn(own, path) })
		wait.For(t, "the stand-in has queued", isQueued.Load)
		if givesUp {
			endOwn()
			<-done
		}
		endOthers()
		<-done
		wait.For(t, "the stand-in has left the queue", func() bool { return !isQueued.Load() })
		if !givesUp {
			wait.For(t, "the stand-in has one turn", func() bool { return countFree() == turns-1 })
		}
		endOwn()
		wait.For(t, "all turns are free", func() bool { return countFree() == turns })
	}
}
