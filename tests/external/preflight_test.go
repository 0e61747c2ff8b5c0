//go:build linux

package external

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// ends starts a node against an unusable server. The node must print one line
// with the error and one with a hint, and exit with the given code.
func ends(t *testing.T, url string, code int, what ...string) {
	t.Helper()
	n := newWorld(t, "", "node1").node("node1", "--server", url)
	n.Exits(code)
	said := n.Stderr()
	for _, part := range append(what, "\nhint: ") {
		if !strings.Contains(said, part) {
			t.Errorf("no %q in\n%s", part, said)
		}
	}
	if last := said[strings.LastIndex(said, "\nregent: ")+1:]; strings.Count(last, "\n") != 2 {
		t.Errorf("not one line and a hint:\n%s", last)
	}
}

// A bucket with the right name but other settings may belong to another
// program. The node must not change that bucket.
func TestForeignBucketIsLeftAlone(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	js, err := jetstream.New(natstest.Connect(t, s.URL("")))
	if err != nil {
		t.Fatal(err)
	}
	kv, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "regent_default"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kv.PutString(t.Context(), "theirs", "untouched"); err != nil {
		t.Fatal(err)
	}
	ends(t, s.URL(""), 1, "bucket has other settings", "republish is off", "max_msgs_per_subject is 1, expected at least 10")
	keys, err := kv.Keys(t.Context())
	if err != nil || !slices.Equal(keys, []string{"theirs"}) {
		t.Errorf("keys of the foreign bucket: %v, %v", keys, err)
	}
	for name := range js.StreamNames(t.Context()).Name() {
		if name != "KV_regent_default" {
			t.Errorf("left behind: %s", name)
		}
	}
}

// Another stream already stores the subjects of regent's history. The node must
// remove the bucket that it created before it found the conflict.
func TestOverlappingStreamLeavesNoBucket(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	js, err := jetstream.New(natstest.Connect(t, s.URL("")))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "audit", Subjects: []string{"regent.*.event.>"}}); err != nil {
		t.Fatal(err)
	}
	ends(t, s.URL(""), 1, "event stream", "another stream of this account has these subjects")
	for name := range js.StreamNames(t.Context()).Name() {
		if name != "audit" {
			t.Errorf("left behind: %s", name)
		}
	}
}

// Somebody has changed the settings of regent's own bucket. The node names the settings and the
// command that restores them.
func TestChangedBucketSettingsAreReported(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	nc := natstest.Connect(t, s.URL(""))
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", s.URL(""))
	w.waitUp(nc, "node1")
	w.startAppAndStopNode(n, "--server", s.URL(""))
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), "KV_regent_default")
	if err != nil {
		t.Fatal(err)
	}
	changed := stream.CachedInfo().Config
	changed.MaxAge = time.Hour
	if _, err := js.UpdateStream(t.Context(), changed); err != nil {
		t.Fatal(err)
	}
	ends(t, s.URL(""), 1, "max_age is 1h0m0s, expected 0s", "nats stream edit")
	if out, _, code := w.run("doctor", "--server", s.URL("")); code != 1 || !strings.Contains(out, "max_age is 1h0m0s") {
		t.Errorf("doctor ended with %d:\n%s", code, out)
	}
}

// A bucket with one replica is unavailable whenever its server is down. On a
// cluster of servers the node must warn about that.
func TestOneReplicaInAClusterCausesWarning(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	servers := rig.StartServers(t, "")
	nc := natstest.Connect(t, rig.URLs(servers))
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", rig.URLs(servers))
	w.waitUp(nc, "node1")
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	stream, err := js.Stream(t.Context(), "KV_regent_default")
	if err != nil {
		t.Fatal(err)
	}
	changed := stream.CachedInfo().Config
	changed.Replicas = 1
	if _, err := js.UpdateStream(t.Context(), changed); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the bucket has one replica", func() bool { // the node checks this only at its start
		info, err := stream.Info(t.Context())
		return err == nil && info.Config.Replicas == 1 && info.Cluster != nil && info.Cluster.Leader != "" && len(info.Cluster.Replicas) == 0
	})
	n = w.node("node1", "--server", rig.URLs(servers))
	w.waitUp(nc, "node1")
	if said := n.Stderr(); !strings.Contains(said, "one replica in a cluster") || !strings.Contains(said, "--replicas 3") {
		t.Errorf("no warning about one replica:\n%s", said)
	}
	// The servers need a moment to agree on the change.
	wait.For(t, "doctor sees one replica", func() bool {
		out, _, code := w.run("doctor", "--server", rig.URLs(servers))
		return code == 0 && strings.Contains(out, "has too few replicas (1,")
	})
}

// doctorFinds is what doctor must report for each user in TestMissingPermissionsAreNamedAtStart.
var doctorFinds = map[string]string{
	"api": "publish $JS.API.STREAM.CREATE.KV_regent_default, publish $JS.API.STREAM.INFO.KV_regent_default, publish $JS.API.STREAM.MSG.GET.KV_regent_default, " +
		"publish $JS.API.STREAM.CREATE.regent_default_events, publish $JS.API.STREAM.INFO.regent_default_events, publish $JS.API.STREAM.MSG.GET.regent_default_events",
	"kv":   "publish $KV.regent_default.>",
	"deaf": "subscribe regent.default.> (refused: regent.default.hb.*)",
	"dumb": "publish regent.default.> (refused: regent.default.hb.node1=40lxw.doctor.doctor)",
}

// A node reports missing NATS permissions when it starts, not when it first
// needs them.
func TestMissingPermissionsAreNamedAtStart(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream+`authorization { users: [
  {user: api, password: p, permissions: { publish: { deny: ["$JS.API.>"] } }},
  {user: kv, password: p, permissions: { publish: { deny: ["$KV.>"] } }},
  {user: deaf, password: p, permissions: { subscribe: { deny: ["regent.*.hb.>"] } }},
  {user: dumb, password: p, permissions: { publish: { deny: ["regent.*.hb.>"] } }},
] }
`)
	for user, subject := range map[string]string{
		"api": "$JS.API.STREAM.INFO.KV_regent_default", "kv": "$KV.regent_default.", "deaf": "regent.default.hb.*", "dumb": "regent.default.hb.node1=40lxw",
	} {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			ends(t, s.URL(user+":p"), 4, subject, "permissions")
			w := newWorld(t, "", "node1")
			out, _, code := w.run("doctor", "--server", s.URL(user+":p"), "--sname", "node1@lxw")
			if lacks := doctorFinds[user]; code != 1 || !strings.Contains(out, "failed   permissions: a node lacks: "+lacks+"\n") || !strings.Contains(out, "hint: grant these rights") {
				t.Errorf("doctor ended with %d, and should find %q:\n%s", code, lacks, out)
			}
		})
	}
}

// A server with an old version is refused. The test changes only the version that a real server
// reports.
func TestOldServerIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	url := older(t, s)
	ends(t, url, 1, "NATS server is too old: it is 2.11.4", "2.12.0")
	if out, _, code := newWorld(t, "", "node1").run("doctor", "--server", url); code != 1 || !strings.Contains(out, "failed   NATS server: alone") {
		t.Errorf("doctor ended with %d:\n%s", code, out)
	}
}

var versionField = regexp.MustCompile(`"version":"[^"]*"`)

// older returns an address at which the server reports an old version.
func older(t *testing.T, s *rig.Server) string {
	t.Helper()
	return "nats://" + port.Serve(t, func(client net.Conn) { relay(client, strings.TrimPrefix(s.URL(""), "nats://")) })
}

func relay(client net.Conn, to string) {
	defer func() { _ = client.Close() }()
	upstream, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer func() { _ = upstream.Close() }()
	go func() { _, _ = io.Copy(upstream, client) }()
	r := bufio.NewReader(upstream)
	for {
		line, err := r.ReadBytes('\n')
		if bytes.HasPrefix(line, []byte("INFO ")) {
			line = versionField.ReplaceAll(line, []byte(`"version":"2.11.4"`))
		}
		if _, werr := client.Write(line); err != nil || werr != nil {
			return
		}
	}
}

// A server accepts connections but sends nothing. A command gives up after ten seconds. A node
// waits and says so.
func TestNodeWaitsForSilentServer(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	url := "nats://" + l.Addr().String()
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", url)
	if _, errOut, code := w.run("status", "--server", url); code != 5 || !strings.Contains(errOut, "hint: ") {
		t.Errorf("exit %d:\n%s", code, errOut)
	}
	if n.Ended() || !strings.Contains(n.Stderr(), "waiting for a NATS server") {
		t.Errorf("ended: %v, and said:\n%s", n.Ended(), n.Stderr())
	}
}
