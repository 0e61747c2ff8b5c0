package bus

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/wait"
)

func FuzzChangedNumbersRestoreTheText(f *testing.F) {
	for _, pair := range [][2]string{{`"n":9,"seq":70`, `"n":10,"seq":71`}, {"a007", "a008"}, {"a1", "a"}, {"a", "a1"}, {"1", "99999999999999999999"}, {"1.2.3.4", "5.6.7.8"}} {
		f.Add([]byte(pair[0]), []byte(pair[1]))
	}
	f.Fuzz(func(t *testing.T, old, text []byte) {
		if pairs := changedNumbers(old, text); pairs != nil && !bytes.Equal(withNumbers(old, pairs), text) {
			t.Errorf("%q with %v is %q, not %q", old, pairs, withNumbers(old, pairs), text)
		}
	})
}

// distant is a server whose messages take some time to arrive.
type distant struct{ *server.Server }

func (d distant) InProcessConn() (net.Conn, error) {
	conn, err := d.Server.InProcessConn()
	return lateReader{conn}, err
}

type lateReader struct{ net.Conn }

func (c lateReader) Read(data []byte) (int, error) {
	defer time.Sleep(7 * time.Millisecond)
	return c.Conn.Read(data)
}

// A client must get each change, in order, with or without digests, and while its voter begins to send them.
// The time is virtual, because a server that stalls may cause a gap.
func TestDigestsCarryEverythingInFewMessages(t *testing.T) {
	if !ownprocess.Done(t) {
		bubble.Test(t, digestsCarryEverything)
	}
}

func digestsCarryEverything(t *testing.T) {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // the readers must end before the virtual time does
	s := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.ServerName, o.DontListen = "voter@h", true })
	near, far := func(c *client) { c.Server, c.InProcess = "", s }, func(c *client) { c.Server, c.InProcess = "", distant{s} }
	voter, conn, sender := New(dial(t, s, near), "c", "voter@h", "p0"), dial(t, s, far), New(dial(t, s, near), "c", "other@h", "p1")
	conn.access.Embedded = true
	client := New(conn, "c", "client@h", "p2")
	var heard atomic.Uint64
	stop, err := client.SubscribeHeartbeats(func(b machine.Heartbeat) { heard.Store(b.N) })
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	var seq, got uint64
	text := func(seq uint64) string { return fmt.Sprintf(`{"name":"n%d","seq":%d}`, seq%50, seq) }
	send := func(count int) {
		t.Helper()
		for range count {
			seq++
			msg := &nats.Msg{Subject: fmt.Sprint("regent.c.kv.node.n", seq%50), Data: []byte(text(seq)), Header: nats.Header{jetstream.SequenceHeader: {fmt.Sprint(seq)}}}
			_ = sender.conn.NATS().PublishMsg(msg)
			_ = sender.PublishHeartbeat(machine.Heartbeat{Node: node.Name(fmt.Sprintf("n%d@h", seq%50)), Process: "p", Phase: machine.PhaseUp, N: seq})
		}
		for got < seq {
			select {
			case msg := <-client.Changes():
				n, _ := strconv.ParseUint(msg.Header.Get(jetstream.SequenceHeader), 10, 64)
				if got = max(got, min(n, got+1)); n > got || string(msg.Data) != text(n) {
					t.Fatalf("change %d has come in place of %d: %s", n, got, msg.Data)
				}
			case <-time.After(20 * time.Second):
				t.Fatalf("change %d is missing", got+1)
			}
		}
	}
	direct := func() bool { return s.GlobalAccount().Interest("regent.c.kv.x") > 0 }
	fewMessages := func() bool {
		before := conn.NATS().Stats().InMsgs
		send(200)
		return conn.NATS().Stats().InMsgs-before < 40
	}

	wait.For(t, "the client subscribes by itself", direct)
	stopRelay, err := voter.Relay(50 * time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(100*time.Millisecond + 1) // no change is sent in the same instant as a hello
	wait.For(t, "400 messages come in few digests", fewMessages)
	send(1)
	wait.For(t, "the last heartbeat", func() bool { return heard.Load() == seq })
	stopRelay()
	_ = voter.conn.NATS().Flush()
	wait.For(t, "the client subscribes by itself again", direct)
	send(100)
}

// A voter of an older version has no relay. Somebody who watches all subjects hides that from the client.
func TestClientHearsOthersWithoutARelay(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	s := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.ServerName = "voter@h" })
	conn, sender, watcher := dial(t, s), New(dial(t, s), "c", "other@h", "p1"), dial(t, s).NATS()
	if _, err := watcher.SubscribeSync("regent.>"); err != nil || watcher.Flush() != nil {
		t.Fatal("can't subscribe")
	}
	conn.access.Embedded = true
	heard, done := context.WithCancel(t.Context())
	stop, err := New(conn, "c", "client@h", "p2").SubscribeHeartbeats(func(machine.Heartbeat) { done() })
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for n := uint64(1); Sleep(heard, 50*time.Millisecond); n++ {
		if _ = sender.PublishHeartbeat(machine.Heartbeat{Node: "other@h", Process: "p1", Phase: machine.PhaseUp, N: n}); n > 400 {
			t.Fatal("the client hears nothing")
		}
	}
}

// Over a narrow link, the answer to a hello takes seconds. Each further hello would fill the link even more.
func TestClientWaitsForASlowHello(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	s := natstest.Start(t, &server.Options{}, func(o *server.Options) { o.ServerName = "voter@h" })
	conn, voter := dial(t, s), dial(t, s).NATS()
	hellos, err := voter.SubscribeSync(Cluster("c").hello("voter@h"))
	if err != nil || voter.Flush() != nil {
		t.Fatal("can't subscribe")
	}
	conn.access.Embedded = true
	stop, err := New(conn, "c", "client@h", "p2").SubscribeHeartbeats(func(machine.Heartbeat) {})
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	direct := func() bool { return s.GlobalAccount().Interest("regent.c.kv.x") > 0 }
	wait.For(t, "the client subscribes by itself", direct)
	if n, _, _ := hellos.Pending(); n > 1 {
		t.Fatalf("the client has sent %d hellos", n)
	}
	hello, err := hellos.NextMsg(20 * time.Second)
	if err != nil || hello.Respond(fmt.Appendf(nil, `{"v":%d}`, wireVersion)) != nil {
		t.Fatal("can't answer the hello")
	}
	wait.For(t, "the client relies on the digests", func() bool { return !direct() })
}
