//go:build linux

package external

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// account returns the configuration of a server whose clients all have one account with these limits.
func account(jetStream, limits string) string {
	return rig.JetStream + fmt.Sprintf("accounts { A { jetstream { %s }, limits { %s }, users: [{user: u, password: p}] } }\nno_auth_user: u\n", jetStream, limits)
}

// runsAll checks that a node runs its app and answers, and that "regent run" runs a command.
func (w *world) runsAll(login ...string) {
	w.T.Helper()
	w.node("node1", append(login, "--start", app, "--new-cluster")...)
	w.waitStart(1, []string{"node1"}, "normal")
	w.waitShownRunning(login...)
	w.must(append([]string{"restart", app}, login...)...)
	w.waitEvents("app_started", login...)
	w.must(append(append([]string{"run", "once", "--lease", "4s"}, login...), "--", "true")...)
}

func TestClusterFitsIntoASmallAccount(t *testing.T) {
	t.Parallel()
	for name, conf := range map[string]string{
		"streams need a size": account("max_file: 100MB, max_bytes_required: true", ""),
		"the least of all":    account("max_file: 8MB, max_bytes_required: true, disk_max_stream_bytes: 8MB, max_streams: 2", "max_subscriptions: 30, max_connections: 8"),
		"a round limit":       account("max_file: 14MB, max_bytes_required: true", ""),
		"no room for history": account("max_file: 20MB", "max_subscriptions: 58"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, url := newWorld(t, "", "node1"), rig.StartServer(t, conf).URL("")
			w.runsAll("--server", url)
			wait.Seeing(t, "doctor accepts the limits", func() (string, bool) {
				out, _, _ := w.run("doctor", "--server", url)
				return out, strings.Contains(out, "ok       limits") && strings.Contains(out, "sync_interval: always")
			})
		})
	}
}

func TestThreeNodesFitIntoTenConnections(t *testing.T) {
	t.Parallel()
	w, url := newWorld(t, "", three...), rig.StartServer(t, account("max_file: 100MB", "max_subscriptions: 50, max_connections: 10")).URL("")
	for _, name := range three {
		w.node(name, "--server", url, "--start", app)
	}
	w.waitStart(1, []string{"node1"}, "normal")
	w.waitSessions(three, "--server", url)
}

func TestTooLowLimitIsNamed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ conf, node, run, doctor string }{
		"streams":       {account("max_streams: 1", ""), "2 streams. Raise max_streams", "2 streams. Raise max_streams", "failed +limits: max_streams"},
		"storage":       {account("max_file: 4MB, max_bytes_required: true", ""), "8 MiB .* max_file", "8 MiB .* max_file", "failed +limits: max_file"},
		"stream size":   {account("max_bytes_required: true, disk_max_stream_bytes: 1MB", ""), "8 MiB .* disk_max_stream_bytes", "8 MiB .* disk_max_stream_bytes", "failed +limits: disk_max_stream_bytes"},
		"duplicates":    {strings.Replace(rig.JetStream, "{", "{ limits { duplicate_window: 30s },", 1), `2m\. Raise jetstream.limits.duplicate_window`, "duplicate_window", ""},
		"subscriptions": {account("max_file: 100MB", "max_subscriptions: 2"), "max_subscriptions must be at least 30", "3 subscriptions. Raise max_subscriptions", "max_subscriptions must be at least 30"},
		"payload":       {rig.JetStream + "max_payload: 1024\n", "max_payload must be at least 4000", "", "max_payload must be at least 4000"},
		"connections":   {account("max_file: 100MB", "max_connections: 2"), "max_connections must allow 3 for each node", "", "max_connections must allow 3"},
		"of the server": {rig.JetStream + "max_connections: 2\n", "max_connections must allow 3 for each node", "", "max_connections must allow 3"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, url := newWorld(t, "", "node1"), rig.StartServer(t, c.conf).URL("")
			says := func(who, said, want string) {
				if !regexp.MustCompile(want).MatchString(said) {
					t.Errorf("%s does not say %q:\n%s", who, want, said)
				}
			}
			n := w.node("node1", "--server", url, "--start", app, "--new-cluster")
			n.Exits(1)
			says("the node", n.Stderr(), c.node)
			if len(w.starts()) > 0 {
				t.Error("the app has started")
			}
			if c.run != "" {
				url := rig.StartServer(t, c.conf).URL("") // a slow node may have left its bucket
				_, said, _ := w.run("run", "once", "--lease", "4s", "--server", url, "--", "true")
				says("run", said, c.run)
			}
			if c.doctor != "" {
				said, _, _ := w.run("doctor", "--server", url)
				says("doctor", said, c.doctor)
			}
		})
	}
}

func TestAccountAllowsOnlyOneReplica(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	op := newOperator(t, func(limits *jwt.OperatorLimits) {
		limits.JetStreamLimits = jwt.JetStreamLimits{}
		limits.JetStreamTieredLimits = jwt.JetStreamTieredLimits{"R1": {DiskStorage: 100 << 20, Streams: 2, MaxBytesRequired: true}}
	})
	w.runsAll("--server", rig.URLs(rig.StartServers(t, op.conf)), "--creds", w.Write("user.creds", string(op.creds)))
}

// nats-server 2.12 changes the creation time of a stream in this way.
func TestEditBetweenTwoRestartsStopsNothing(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	r := newRun(t, s.URL(""))
	r.begin(1, []string{s.Name})
	candidate := r.w.Begin("run", "solo", "--lease", "10s", "--server", s.URL(""), "--", "sh", "-c", "echo began; exec sleep 1000")
	wait.For(t, "the command runs", func() bool { return strings.Contains(candidate.Stdout(), "began") })
	before, sessions := r.w.starts(), r.sessions()
	s.Restart()
	r.unmoved("a restart", before, sessions)
	js := streams(t, r.nc)
	stream, err := js.Stream(t.Context(), "KV_regent_default")
	rig.Check(t, err)
	config := stream.CachedInfo().Config
	config.Description += " (edited)"
	_, err = js.UpdateStream(t.Context(), config)
	rig.Check(t, err)
	s.Restart()
	r.unmoved("an edit and a restart", before, sessions)
	r.unmoved("one more renewal", before, sessions)
	if said := candidate.Stderr(); candidate.Ended() || strings.Contains(said, "was killed") || strings.Contains(said, "lost its records") {
		t.Errorf("regent run has not kept its command:\n%s", said)
	}
}
