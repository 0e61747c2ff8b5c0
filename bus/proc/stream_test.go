package proc

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

// tapped is a transport that counts outgoing traffic.
type tapped struct {
	*port
	frames, batches, largest atomic.Int64
}

func (t *tapped) Send(to node.Name, data []byte) error {
	if op(data[1]) == opBatch {
		t.batches.Add(1)
	} else {
		t.frames.Add(1)
	}
	t.largest.Store(max(t.largest.Load(), int64(len(data))))
	return t.port.Send(to, data)
}

// tap wraps the transport in o, so that a test can count outgoing traffic.
func tap(o *Options) *tapped {
	t := &tapped{port: o.Transport.(*port)}
	o.Transport = t
	return t
}

// sum checks that numbers arrive in order, and answers calls with their count.
func sum(t *testing.T) func(ctx context.Context, self *Self) error {
	return func(ctx context.Context, self *Self) error {
		got := 0
		for {
			m, err := self.Receive(ctx)
			if err != nil {
				return nil
			}
			switch m := m.(type) {
			case Msg:
				if n := int(binary.BigEndian.Uint32(m.Data)); n != got {
					t.Errorf("message %d comes as number %d", n, got)
				}
				got++
			case *Request:
				m.Reply(got)
			}
		}
	}
}

func numbered(n, size int) Raw {
	return binary.BigEndian.AppendUint32(make([]byte, 0, size), uint32(n))[:size]
}

// The messages of a fast sender are packed, in order, into a few batches within the server's size
// limit. A lone message is sent without delay.
func TestFastSenderSendsBatchesInOrder(t *testing.T) {
	for _, size := range []int{4, 100, 5000, 60_000} {
		inBubble(t, func(t *testing.T, f *fabric) {
			var out *tapped
			a := f.start(n1, func(o *Options) {
				o.Transport.(*port).max = 1 << 16
				out = tap(o)
			})
			b := f.start(n2)
			pid := startProcess(t, b, "", sum(t))
			f.setFaults(faults{delay: time.Microsecond})
			ctx := t.Context()
			if err := a.Connect(ctx, n2); err != nil {
				t.Fatal(err)
			}
			time.Sleep(1100 * time.Millisecond) // wait until the handshake is over
			alone := out.frames.Load()
			if err := a.Send(ctx, pid, numbered(0, size)); err != nil {
				t.Fatal(err)
			}
			if out.frames.Load() != alone+1 || out.batches.Load() != 0 {
				t.Errorf("%d bytes: the first message did not go at once", size)
			}
			const n = 2000
			for i := 1; i < n; i++ {
				if err := a.Send(ctx, pid, numbered(i, size)); err != nil {
					t.Fatal(err)
				}
			}
			if got, err := Call[int](ctx, a, pid, nil); err != nil || got != n {
				t.Errorf("%d bytes: %d of %d have arrived: %v", size, got, n, err)
			}
			if size < 1000 && (out.batches.Load() == 0 || out.batches.Load()+out.frames.Load() > n/4) {
				t.Errorf("%d bytes: %d batches and %d frames for %d messages", size, out.batches.Load(), out.frames.Load(), n)
			}
			if out.largest.Load() > 1<<16 {
				t.Errorf("%d bytes: a message of %d bytes", size, out.largest.Load())
			}
		})
	}
}

// TestUnacknowledgedDataIsLimited sends to a node that acknowledges nothing. The servers must get only a
// limited amount, and the sender must wait.
func TestUnacknowledgedDataIsLimited(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var out *tapped
		a := f.start(n1, func(o *Options) { out = tap(o); o.TickTime = time.Hour })
		pid := startProcess(t, f.start(n2, func(o *Options) { o.TickTime = time.Hour }), "", sleeper)
		if err := a.Connect(t.Context(), n2); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		f.cut(n1, n2, true)
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		sent := 0
		for ; a.Send(ctx, pid, Raw(make([]byte, 1000))) == nil; sent++ {
		}
		if at := int(window.bytes) / 1100; sent < at || sent > int(window.frames) {
			t.Errorf("the sender waits after %d messages, expected %d to %d", sent, at, int(window.frames))
		}
		if got := int(out.batches.Load()) * defaultPace.batchSize; got > int(defaultPace.inFlight.bytes)+2*defaultPace.batchSize {
			t.Errorf("%d batches are on their way, %d bytes", out.batches.Load(), got)
		}
	})
}

// TestSenderWaitsForASlowReader checks that a slow reader loses no message, and that a process that never
// reads delays nobody.
func TestSenderWaitsForASlowReader(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		a, b := f.start(n1), f.start(n2)
		slow := sum(t)
		pid := startProcess(t, b, "", func(ctx context.Context, self *Self) error {
			time.Sleep(20 * time.Millisecond) // imitate a slow reader
			return slow(ctx, self)
		})
		deaf := startProcess(t, b, "", sleeper)
		ctx := t.Context()
		const n = 60_000
		begun := time.Now()
		for i := range n {
			if err := a.Send(ctx, pid, numbered(i, 10)); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := Call[int](ctx, a, pid, nil); err != nil || got != n {
			t.Errorf("%d of %d have arrived: %v", got, n, err)
		}
		for i := range n {
			if err := a.Send(ctx, deaf, numbered(i, 10)); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := Call[int](ctx, a, pid, nil); err != nil || got != n {
			t.Errorf("then %d: %v", got, err)
		}
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("it took %v", took)
		}
		if d := b.Stats().Dropped; d < n-mailboxMessages-100 {
			t.Errorf("%d were dropped", d)
		}
	})
}

// TestDisconnectSendsWaitingBatch checks that messages still arrive if they wait in a batch when Disconnect is
// called.
func TestDisconnectSendsWaitingBatch(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		slow := pace{batchSize: 32 << 10, inFlight: position{4096, 512 << 10}, gather: time.Hour, ackAfter: position{1000, 1 << 20}}
		a, b := f.start(n1, f.paced(slow)), f.start(n2, f.paced(slow))
		pid := startProcess(t, b, "", sum(t))
		for i := range 500 {
			if err := a.Send(t.Context(), pid, numbered(i, 100)); err != nil {
				t.Fatal(err)
			}
		}
		a.Disconnect(n2)
		time.Sleep(time.Second)
		if got, err := Call[int](t.Context(), b, pid, nil); err != nil || got != 500 {
			t.Errorf("%d of 500 have arrived: %v", got, err)
		}
	})
}

func sampleBatch(conn uint64, frames ...frame) []byte {
	b := binary.BigEndian.AppendUint64([]byte{version, byte(opBatch)}, conn)
	for _, f := range frames {
		one := appendFrame(nil, &f)
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(one))), one...)
	}
	return b
}

// FuzzBatch checks that no input on an open connection causes a panic or invents frames.
func FuzzBatch(f *testing.F) {
	ok := frame{op: opSend, conn: 1, number: 1, to: 1, payload: Payload{Codec: codecRaw, Data: []byte("x")}}
	for _, b := range [][]byte{
		sampleBatch(1), sampleBatch(1, ok, ok), sampleBatch(1, frame{op: opProbe, conn: 1, node: n1}),
		sampleBatch(1, frame{op: opBatch, conn: 1, number: 1}), append(sampleBatch(1, ok), 0, 0, 0, 9, 1),
	} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := New(Options{Node: n1, RunID: "run1", Transport: nowhere{}})
		if err != nil {
			t.Fatal(err)
		}
		c := openConn(s)
		s.Receive(slices.Concat(sampleBatch(1), b))
		s.Receive(b)
		if in := c.received.frames; in > uint64(2*len(b)) {
			t.Errorf("%d frames have arrived in %d bytes", in, len(b))
		}
		s.locked(s.close)
	})
}

// openConn gives s a connection with the id 1, without a handshake.
func openConn(s *System) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.newConn(s.peer(n2))
	c.peer.conn = c
	c.open(1, &frame{runID: "other"})
	c.confirm()
	return c
}

type nowhere struct{}

func (nowhere) Send(node.Name, []byte) error           { return nil }
func (nowhere) Absent(context.Context, node.Name) bool { return true }
func (nowhere) MaxFrame() int                          { return 1 << 20 }

// An unreadable batch ends its connection. So does a batch with a frame that doesn't belong to that
// connection.
func TestBrokenBatchEndsConnection(t *testing.T) {
	ok := frame{op: opSend, conn: 1, number: 1, to: 1}
	for name, b := range map[string][]byte{
		"another connection": sampleBatch(1, ok, frame{op: opSend, conn: 2, number: 2}),
		"not numbered":       sampleBatch(1, ok, frame{op: opProbe, conn: 1, node: n2}),
		"batch in batch":     sampleBatch(1, ok, frame{op: opBatch, conn: 1, number: 2}),
		"cut off":            append(sampleBatch(1, ok), 0, 0, 0, 200, 1),
		"a number missing":   sampleBatch(1, ok, frame{op: opSend, conn: 1, number: 3}),
	} {
		s, err := New(Options{Node: n1, RunID: "run1", Transport: nowhere{}})
		if err != nil {
			t.Fatal(err)
		}
		c := openConn(s)
		s.Receive(b)
		if c.state != connClosed || c.received.frames != 1 {
			t.Errorf("%s: broken: %t, arrived: %d", name, c.state == connClosed, c.received.frames)
		}
		s.locked(s.close)
	}
}

// pipe delivers frames to one System, in order, on a separate goroutine.
type pipe struct {
	to     chan []byte
	frames atomic.Int64
}

func (p *pipe) Send(_ node.Name, b []byte) error {
	p.frames.Add(1)
	p.to <- slices.Clone(b)
	return nil
}
func (*pipe) Absent(context.Context, node.Name) bool { return false }
func (*pipe) MaxFrame() int                          { return 1 << 20 }

// BenchmarkSend measures the sender and the receiver of a one-way message, without NATS.
func BenchmarkSend(b *testing.B) { benchmarkSend(b, defaultPace) }

// piped returns a System, and a process on another node that replies to each call. Both run until the test ends.
func piped(t testing.TB, p pace) (from *System, to PID, frames func() int64) {
	ctx := t.Context()
	toB, toA := &pipe{to: make(chan []byte, 1<<15)}, &pipe{to: make(chan []byte, 1<<15)}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	system := func(n node.Name, out, in *pipe) *System {
		s, err := New(Options{Node: n, RunID: "run1", Transport: out, pace: &p, Mailbox: Mailbox{Messages: 1 << 20, Bytes: 1 << 30}})
		if err != nil {
			t.Fatal(err)
		}
		running.Go(func() { s.Run(ctx) })
		running.Go(func() {
			for {
				select {
				case f := <-in.to:
					s.Receive(f)
				case <-ctx.Done():
					return
				}
			}
		})
		return s
	}
	to, err := system(n2, toA, toB).Go(func(ctx context.Context, self *Self) error {
		for {
			m, err := self.Receive(ctx)
			if err != nil {
				return nil
			}
			if r, ok := m.(*Request); ok {
				r.Reply(nil)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return system(n1, toB, toA), to, func() int64 { return toA.frames.Load() + toB.frames.Load() }
}

func benchmarkSend(b *testing.B, p pace) {
	ctx := b.Context()
	from, pid, _ := piped(b, p)
	var dest Dest = pid
	var message any = Raw(make([]byte, 100))
	b.ReportAllocs()
	for b.Loop() {
		if err := from.Send(ctx, dest, message); err != nil {
			b.Fatal(err)
		}
	}
	if _, err := Call[Payload](ctx, from, pid, nil); err != nil { // the reply shows that all earlier messages have arrived
		b.Fatal(err)
	}
}
