//go:build linux

package external

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// fillAccount makes what a user had before regent: five orders, a consumer that has taken two of them, and a bucket.
func fillAccount(t *testing.T, nc *nats.Conn, replicas int) {
	t.Helper()
	js, ctx := streams(t, nc), t.Context()
	wait.For(t, "the servers make a stream", func() bool {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "ORDERS", Subjects: []string{"orders"}, Replicas: replicas})
		return err == nil
	})
	for i := range 5 {
		_, err := js.Publish(ctx, "orders", fmt.Append(nil, i+1))
		rig.Check(t, err)
	}
	billing, err := js.CreateConsumer(ctx, "ORDERS", jetstream.ConsumerConfig{Durable: "billing"})
	rig.Check(t, err)
	for range 2 {
		var order jetstream.Msg
		wait.For(t, "the client's server knows the way to the consumer", func() bool {
			order, err = billing.Next()
			return !errors.Is(err, nats.ErrNoResponders)
		})
		rig.Check(t, err)
		wait.For(t, "the consumer takes the acknowledgement", func() bool { return order.DoubleAck(ctx) == nil })
	}
	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "settings", Replicas: replicas})
	rig.Check(t, err)
	_, err = bucket.PutString(ctx, "color", "blue")
	rig.Check(t, err)
}

// accountIsWhole checks what fillAccount has made.
func accountIsWhole(t *testing.T, nc *nats.Conn) {
	t.Helper()
	js, ctx := streams(t, nc), t.Context()
	wait.Seeing(t, "the old client has its orders, its place and its bucket", func() (string, bool) {
		billing, err := js.Consumer(ctx, "ORDERS", "billing")
		if err != nil {
			return err.Error(), false
		}
		bucket, err := js.KeyValue(ctx, "settings")
		if err != nil {
			return err.Error(), false
		}
		color, err := bucket.Get(ctx, "color")
		if err != nil {
			return err.Error(), false
		}
		info := billing.CachedInfo()
		seen := fmt.Sprintf("%d done, %d left, %s", info.AckFloor.Stream, info.NumPending, color.Value())
		return seen, seen == "2 done, 3 left, blue"
	})
}

// TestExistingStreamsStay follows "If your servers already have streams" in docs/nats.md.
func TestExistingStreamsStay(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const oldUser = "{user: old, password: old}"
	for name, c := range map[string]struct {
		three       bool
		conf, login string
	}{
		"one open server":          {},
		"three open servers":       {three: true},
		"one server with users":    {false, "authorization {users: [" + oldUser + "]}\n", "old:old"},
		"three servers with users": {true, "authorization {users: [" + oldUser + "]}\n", "old:old"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var servers []*rig.Server
			if c.three {
				servers = rig.StartServers(t, c.conf)
			} else {
				servers = append(servers, rig.StartServer(t, rig.JetStream+c.conf))
			}
			old := natstest.Connect(t, servers[0].URL(c.login))
			fillAccount(t, old, len(servers))

			w := newWorld(t, fmt.Sprintf("nats: {server: %q}\n", servers[0].URL("")), "node1")
			w.Env = append(w.Env, "REGENT_COOKIE_FILE=")
			first := w.Run("init", w.File("cluster.yaml"), "--dir", w.File("etc"), "--node", "node1@lxw")
			if !strings.Contains(first.Out, "hide all streams") || c.login == "" && !regexp.MustCompile(`DON'T ADD .*ORDERS`).MatchString(first.ErrOut) {
				t.Fatalf("init does not warn:\n%.400s\n%s", first.Out, first.ErrOut)
			}
			for _, s := range servers {
				if c.login != "" {
					s.Reload(oldUser, oldUser+"\n"+regexp.MustCompile(`\{ nkey.*`).FindString(first.Out)+"\n")
				}
			}
			w.Must("init", w.File("cluster.yaml"), "--dir", w.File("etc"), "--node", "node1@lxw")
			w.Env = append(w.Env, "REGENT_COOKIE_FILE="+w.File("etc/cookie"))
			w.node("node1", "--start", app, "--new-cluster")
			w.waitStart(1, []string{"node1"}, "normal")
			accountIsWhole(t, old)
			if old.Stats().Reconnects > 0 {
				t.Error("the old client has lost its connection")
			}
			rig.AwaitHealthy(servers...)
		})
	}
}

// TestOneServerBecomesThree follows "From one server to three" in docs/nats.md. The old clients move into an account on the way.
func TestOneServerBecomesThree(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, program := newWorld(t, "", "node1"), natscli.Path(t)
	cli := func(args ...string) {
		t.Helper()
		wait.Seeing(t, "nats "+strings.Join(args, " "), func() (string, bool) {
			r := rig.Run(t, w.Command(program, args...))
			return r.Out + r.ErrOut, r.Code == 0
		})
	}
	accounts := strings.Replace(w.must("cookie", "creds", "--stanza"), "\naccounts {", "\naccounts {\nOLD {jetstream: enabled, users: [{user: old, password: old}]}", 1) + "no_auth_user: old\n"
	one, open := rig.StartServer(t, rig.JetStream+accounts), rig.StartServer(t, rig.JetStream)
	fillAccount(t, natstest.Connect(t, open.URL("")), 1)
	n := w.node("node1", "--server", one.URL(""), "--start", app, "--new-cluster")
	before := w.waitStart(1, []string{"node1"}, "normal")
	history := w.waitEvents("app_started", "--json", "--server", one.URL(""))

	n.Terminate()
	w.must("cookie", "creds", "--context", "nodes", "--server", one.URL(""))
	cli("--context", "nodes", "account", "backup", w.File("saved"), "--force")
	cli("--no-context", "--server", open.URL(""), "account", "backup", w.File("saved-old"), "--force")
	one.Terminate()
	servers := rig.StartServers(t, accounts)
	url := servers[0].URL("")
	// On a busy machine a restore can fail halfway. The next try refuses streams that exist.
	restore := func(login, streams []string, command ...string) {
		t.Helper()
		wait.Seeing(t, "nats "+strings.Join(command, " "), func() (string, bool) {
			r := rig.Run(t, w.Command(program, slices.Concat(login, command)...))
			if r.Code == 0 {
				return "", true
			}
			for _, stream := range streams {
				rig.Run(t, w.Command(program, slices.Concat(login, []string{"stream", "rm", "--force", stream})...))
			}
			return r.Out + r.ErrOut, false
		})
	}
	restore([]string{"--no-context", "--server", url}, []string{"ORDERS", "KV_settings"}, "account", "restore", w.File("saved-old"))
	for _, stream := range []string{"KV_regent_default", "regent_default_events"} {
		restore([]string{"--context", "nodes", "--server", url}, []string{stream}, "stream", "restore", w.File("saved/"+stream), "--replicas", "3")
	}
	w.node("node1", "--server", rig.URLs(servers), "--start", app)

	wait.For(t, "the app runs again", func() bool { return len(w.starts()) == 2 })
	if after := w.starts()[1]; after.epoch != before.epoch+1 { // it jumps after a loss of the records
		t.Errorf("the epoch went from %d to %d", before.epoch, after.epoch)
	}
	now := w.waitEvents("app_started", "--json", "--server", url)
	for event := range strings.Lines(history) {
		if !strings.Contains(now, event) {
			t.Errorf("the history has lost %s", event)
		}
	}
	accountIsWhole(t, natstest.Connect(t, url))
	rig.AwaitHealthy(servers...)
}
