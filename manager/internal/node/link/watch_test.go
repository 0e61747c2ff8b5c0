package link

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// watchOfThreeServers returns the Watch of a node that is no voter. Each server calls onRead() for a read of a record.
func watchOfThreeServers(t *testing.T, formerVoter bool, onRead func(server string, answer func())) *Watch {
	var urls []string
	var seats []voters.Seat
	for i := range 3 {
		name := fmt.Sprint("v", i)
		s := natstest.Start(t, &server.Options{ServerName: name})
		nc := natstest.Connect(t, s.ClientURL())
		_, err := nc.Subscribe("$JS.API.STREAM.MSG.GET.>", func(m *nats.Msg) {
			onRead(name, func() { _ = m.Respond([]byte(`{"error":{"code":404,"err_code":10037}}`)) }) // no such record
		})
		if err != nil || nc.Flush() != nil {
			t.Fatal("can't subscribe")
		}
		urls, seats = append(urls, s.ClientURL()), append(seats, voters.Seat{Node: node.Name(name), Client: s.Addr().String()})
	}
	r := roster.New(roster.Settings{Self: "n@h", Config: &config.Config{}, Guess: voters.Guess(seats), Server: func() *embedded.Server { return nil }})
	w := &Watch{Roster: r, Lease: policy.NewLease(3*time.Second, time.Second), Log: slog.New(slog.DiscardHandler)}
	login := cred.Access{}.At(urls...)
	if formerVoter {
		login.InProcess = &dialer{roster: r}
	}
	var err error
	if w.Conn, err = Connect(t.Context(), login, "default", r, w.Log, func(error) {}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Conn.Close)
	for _, purpose := range []string{"messages", "requests"} {
		if _, err := w.Conn.DialExtra(t.Context(), purpose); err != nil {
			t.Fatal(err)
		}
	}
	w.Records = kv.Assume(w.Conn.NATS(), kv.Options{Cluster: "c", Alternate: w.Conn.Alternate, AlternateFailed: w.Conn.AlternateFailed})
	return w
}

func TestAllConnectionsLeaveACutOffServer(t *testing.T) {
	t.Parallel()
	for _, formerVoter := range []bool{false, true} {
		var cutOff atomic.Value
		w := watchOfThreeServers(t, formerVoter, func(server string, answer func()) {
			if cutOff.Load() != server {
				answer()
			}
		})
		for range 2 {
			cutOff.Store(w.Conn.NATS().ConnectedServerName())
			var to string
			wait.For(t, "the node finds a better server", func() bool { to = w.betterServer(t.Context()); return to != "" })
			w.moveTo(t.Context(), to)
			for i, conn := range append([]*bus.Conn{w.Conn.Conn}, w.Conn.extra...) {
				if name := conn.NATS().ConnectedServerName(); name == cutOff.Load() || name == "" {
					t.Fatalf("former voter: %v. Connection %d is on %q", formerVoter, i, name)
				}
			}
		}
	}
}

// The other servers answer within the time of a request, but not quickly.
func TestNodeStaysIfAllServersAreSlow(t *testing.T) {
	t.Parallel()
	var slowest atomic.Value
	w := watchOfThreeServers(t, false, func(server string, answer func()) {
		if slowest.Load() != server {
			time.AfterFunc(250*time.Millisecond, answer)
		}
	})
	slowest.Store(w.Conn.NATS().ConnectedServerName())
	for range 2 { // the first search may spend its time on new connections
		if to := w.betterServer(t.Context()); to != "" {
			t.Fatalf("the node would move to %s", to)
		}
	}
}
