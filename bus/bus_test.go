package bus

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/wait"
)

func heartbeatOf(n node.Name, agent policy.Nonce) machine.Heartbeat {
	return machine.Heartbeat{Node: n, Process: agent, N: 1, Phase: machine.PhaseUp}
}

func publish(t *testing.T, b *Bus, heartbeat machine.Heartbeat) {
	t.Helper()
	if err := b.PublishHeartbeat(heartbeat); err != nil {
		t.Fatal(err)
	}
}

// listen subscribes and returns the channel on which heartbeats arrive.
func listen(t *testing.T, b *Bus) <-chan machine.Heartbeat {
	t.Helper()
	heard := make(chan machine.Heartbeat, 100)
	stop, err := b.SubscribeHeartbeats(func(heartbeat machine.Heartbeat) { heard <- heartbeat })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	if err := b.conn.NATS().Flush(); err != nil { // now the server knows the subscription
		t.Fatal(err)
	}
	return heard
}

func next(t *testing.T, heard <-chan machine.Heartbeat) machine.Heartbeat {
	t.Helper()
	select {
	case heartbeat := <-heard:
		return heartbeat
	case <-time.After(20 * time.Second):
		t.Fatal("no heartbeat came")
		panic("unreachable")
	}
}

func TestHeartbeatsReachOtherNodes(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	b := New(dial(t, s), testCluster, "b@h", "agent-b")
	heard := listen(t, b)
	want := heartbeatOf("a@h", "agent-a")
	want.Full, want.Session, want.Apps = true, "s1", []machine.AppHeartbeat{{App: "x", Started: true, Type: policy.Permanent}}
	publish(t, a, want)
	if got := next(t, heard); !reflect.DeepEqual(got, want) {
		t.Errorf("heard %+v, want %+v", got, want)
	}
}

// A node must hear another process with the same node name, to notice that the name is used twice.
func TestOnlyHeartbeatsOfThisProcessAreIgnored(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-1")
	twin := New(dial(t, s), testCluster, "a@h", "agent-2")
	heard := listen(t, a)
	publish(t, a, heartbeatOf("a@h", "agent-1"))
	publish(t, twin, heartbeatOf("a@h", "agent-2"))
	if got := next(t, heard); got.Process != "agent-2" {
		t.Errorf("heard %+v", got)
	}
	publish(t, a, heartbeatOf("c@h", "agent-3")) // arrives after a's own heartbeat
	if got := next(t, heard); got.Process != "agent-3" || a.Stats() != (Stats{}) {
		t.Errorf("heard %+v, dropped %+v", got, a.Stats())
	}
}

func TestHeartbeatsStayInTheirCluster(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	other := New(dial(t, s), "default2", "a@h", "agent-o")
	heard := listen(t, a)
	publish(t, other, heartbeatOf("a@h", "agent-o"))
	publish(t, other, heartbeatOf("b@h", "agent-o"))
	if err := other.conn.NATS().Flush(); err != nil {
		t.Fatal(err)
	}
	b := New(other.conn, testCluster, "b@h", "agent-b")
	publish(t, b, heartbeatOf("b@h", "agent-b")) // sent last, on the same connection
	if got := next(t, heard); got.Process != "agent-b" || len(heard) != 0 {
		t.Errorf("heard %+v, and %d more", got, len(heard))
	}
}

func TestHostileHeartbeatsAreCountedAndDropped(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.MaxPayload = 4 << 20 })
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	heard := listen(t, a)
	evil := dial(t, s).NATS()
	send := func(subject, data string) {
		t.Helper()
		if err := evil.Publish(subject, []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	good := `{"v":1,"node":"b@h","agent":"agent-b","phase":"up"}`
	send(testCluster.Heartbeat("b@h"), "")
	send(testCluster.Heartbeat("b@h"), "\x00\x01")
	send(testCluster.Heartbeat("b@h"), strings.Repeat("[", 200_000))
	send(testCluster.Heartbeat("b@h"), `{"v":99,"node":[]}`)
	send(testCluster.Heartbeat("b@h"), strings.Repeat(" ", heartbeatSizeMax)+good)
	send(testCluster.Heartbeat("c@h"), good)
	send("regent.default.hb.b=40", good)
	send("regent.default.hb.b@h", good)
	send(testCluster.Heartbeat("b@h"), good)
	if got := next(t, heard); got.Node != "b@h" {
		t.Errorf("heard %+v", got)
	}
	want := Stats{Malformed: 4, TooLarge: 1, Foreign: 3}
	if got := a.Stats(); got != want {
		t.Errorf("counted %+v, want %+v", got, want)
	}
}

func TestSlowReceiverLosesOnlyHeartbeats(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	b := New(dial(t, s), testCluster, "b@h", "agent-b")
	held, entered := make(chan struct{}), make(chan struct{}, 1)
	var heard atomic.Int64
	stop, err := a.SubscribeHeartbeats(func(machine.Heartbeat) {
		select {
		case entered <- struct{}{}:
		default:
		}
		<-held
		heard.Add(1)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	release := sync.OnceFunc(func() { close(held) })
	defer release()
	pongs, err := a.AnswerPings()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pongs)
	if err := a.conn.NATS().Flush(); err != nil {
		t.Fatal(err)
	}
	heartbeat := heartbeatOf("b@h", "agent-b")
	const more = 100
	publish(t, b, heartbeat)
	<-entered
	for range queueMax + more {
		publish(t, b, heartbeat)
	}
	wait.For(t, "a answers pings while its receiver is blocked", func() bool { alive, _ := ping(t.Context(), b, "a@h"); return alive })
	wait.For(t, "dropped ones are counted", func() bool { return a.Stats().Overflow >= more })
	release()
	wait.For(t, "the rest is delivered", func() bool { return heard.Load() >= queueMax })
}

func TestStopWaitsForTheCallback(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	var running atomic.Bool
	entered := make(chan struct{}, 10)
	stop, err := a.SubscribeHeartbeats(func(machine.Heartbeat) {
		running.Store(true)
		entered <- struct{}{}
		<-time.After(20 * time.Millisecond)
		running.Store(false)
	})
	if err != nil {
		t.Fatal(err)
	}
	publish(t, a, heartbeatOf("b@h", "agent-b"))
	<-entered
	stop()
	if running.Load() {
		t.Error("stop returned while the callback ran")
	}
	a.conn.Close()
	stop() // stop may be called again, even without a connection
}

func TestPingDistinguishesAbsentFromSilentNode(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	ctx := t.Context()
	wait.For(t, "an unknown node is absent", func() bool { alive, nobody := ping(ctx, a, "b@h"); return !alive && nobody })
	conn := dial(t, s)
	b := New(conn, testCluster, "b@h", "agent-b")
	stop, err := b.AnswerPings()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	wait.For(t, "b answers", func() bool { alive, nobody := ping(ctx, a, "b@h"); return alive && !nobody })
	msg, err := a.conn.NATS().Request(testCluster.Ping("b@h"), nil, 20*time.Second)
	if err != nil || string(msg.Data) != `{"v":1,"node":"b@h","agent":"agent-b"}` {
		t.Errorf("pong %q, %v", msg.Data, err)
	}

	conn.Close()
	wait.For(t, "b's end is seen", func() bool { _, nobody := ping(ctx, a, "b@h"); return nobody })

	// If the node is subscribed but does not answer, Ping can't tell whether the node is up.
	silent, err := a.conn.NATS().Subscribe(testCluster.Ping("c@h"), func(*nats.Msg) {})
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Unsubscribe()
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	if alive, nobody := ping(short, a, "c@h"); alive || nobody {
		t.Errorf("silent node: alive %t, no responders %t", alive, nobody)
	}
}

func TestInvalidHeartbeatOrClosedConnectionFails(t *testing.T) {
	checkLeaks(t)
	s := natstest.Start(t, &server.Options{})
	a := New(dial(t, s), testCluster, "a@h", "agent-a")
	if err := a.PublishHeartbeat(machine.Heartbeat{Node: "a@h"}); err == nil {
		t.Error("published a heartbeat without an agent")
	}
	a.conn.Close()
	if err := a.PublishHeartbeat(heartbeatOf("a@h", "agent-a")); err == nil {
		t.Error("published on a closed connection")
	}
	if _, err := a.SubscribeHeartbeats(func(machine.Heartbeat) {}); err == nil {
		t.Error("subscribed on a closed connection")
	}
}

func TestRepeatedWarningsAreSuppressed(t *testing.T) {
	var d eventLog
	l := newLimitedLog(slog.New(slog.NewTextHandler(&d, nil)))
	if !l.warn("x", "first") || !d.has("first suppressed=0") {
		t.Errorf("the first warning is missing: %q", d.lines)
	}
	if l.warn("x", "second") {
		t.Error("two warnings about one topic")
	}
	if !l.warn("y", "other") {
		t.Error("another topic was suppressed")
	}
	l.topics["x"].last = time.Time{}
	if !l.warn("x", "later") || !d.has("later suppressed=1") {
		t.Errorf("the later warning is missing: %q", d.lines)
	}
	for i := range 10 * topicsMax {
		l.warn(fmt.Sprint("topic", i), "many")
	}
	if len(l.topics) > topicsMax {
		t.Errorf("remembers %d topics", len(l.topics))
	}
}

func ping(ctx context.Context, from *Bus, n node.Name) (alive, absent bool) {
	m := NewMessenger(from.conn.NATS(), from.cluster, from.self)
	_, err := m.Ping(ctx, n)
	return err == nil, m.Absent(ctx, n)
}
