//go:build linux

package integration

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/internal/roletable"
	"github.com/regent/regent/tests/kit/wait"
)

// TestRolesTable checks that each role can run exactly the commands listed in
// docs/access.md. tests/security checks that the servers enforce the table.
func TestRolesTable(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	url := m.Configure("cluster.yaml", "distributed: [{app: web, nodes: [n1@lxw]}]\napps: {web: {command: [lone]}}", "n1@lxw")["n1@lxw"]
	n1 := m.Begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web")
	m.Until("web runs", url, rig.RunsOn("web", "n1@lxw"))
	for _, role := range roletable.Who[:3] {
		if r := m.Run("cookie", "creds", "--role", role, "--name", role, "--dir", role); r.Code != 0 {
			t.Fatal(r.ErrOut)
		}
	}
	wait.Seeing(t, "the viewer is refused, and the node logs that", func() (string, bool) { // the command has only a second to tell the node
		r := m.Run("stop", "web", "--creds", "viewer")
		if r.Code == 0 {
			t.Fatal("the viewer has stopped the app")
		}
		return r.ErrOut, r.Code == 4 && strings.Contains(n1.Stderr(), "refused.stop")
	})
	cookie := m.File("cookie")
	for _, c := range roletable.Read(t, "web", "n1@lxw") {
		for _, role := range roletable.Who {
			with := c.Args
			m.Env = append(rig.WithoutSettings(m.Env), "HOME="+m.Dir, "XDG_RUNTIME_DIR="+m.File("run"))
			if role == "cookie" {
				m.Env = append(m.Env, "REGENT_COOKIE_FILE="+cookie)
			} else if with[0] != "cookie" || with[1] != "creds" {
				with = append(slices.Clone(with), "--creds", role)
			}
			r := m.Run(with...)
			refused := r.Code == 4 || strings.Contains(r.ErrOut, "cookie file")
			if c.May[role] == refused {
				t.Errorf("%s: regent %s ended with %d, the table says %t:\n%s", role, strings.Join(with, " "), r.Code, c.May[role], r.ErrOut)
			}
		}
	}
}

// A revoked login stops working at once on every server, even while it is in
// use. It is still refused after a restart without quorum. An expired login
// gives an error that says it has expired.
func TestRevokedLogin(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	nodes := []string{"n1@lxw", "n2@lxw", "n3@lxw"}
	urls := m.Configure("cluster.yaml", "sync: {optional: [n1@lxw, n2@lxw, n3@lxw], timeout: 90s}\ndistributed: [{app: web, nodes: [n1@lxw, n2@lxw, n3@lxw]}]\napps: {web: {command: [lone]}}", nodes...)
	running := map[string]*rig.Process{}
	for _, n := range nodes {
		running[n] = m.Begin("node", "--sname", n, "--config", "cluster.yaml", "--start", "web")
	}
	for _, n := range nodes {
		m.Until("web runs", urls[n], rig.RunsOn("web", "n1@lxw"))
	}
	m.Ready(urls, "web")
	m.Until("the cluster is at rest", urls["n1@lxw"], rig.AtRest)
	for _, args := range []string{"--name alice --expires 30d", "--name bob --expires 1s"} {
		name := strings.Fields(args)[1]
		if r := m.Run(append(strings.Fields("cookie creds --role operator --dir "+name), strings.Fields(args)...)...); r.Code != 0 {
			t.Fatal(r.ErrOut)
		}
	}
	if servers := m.Read("alice/url"); strings.Count(servers, "tls://") != 3 {
		t.Errorf("a login names only these servers: %s", servers)
	}
	as := func(who, node string, args ...string) rig.Result {
		return m.Run(append(args, "--creds", who, "--server", "tls://"+urls[node])...)
	}
	follows := m.Begin("events", "--follow", "--creds", "alice", "--server", "tls://"+urls["n2@lxw"])
	wait.For(t, "alice follows the history", func() bool { return strings.Contains(follows.Stdout(), "app_started") })
	if r := as("alice", "n3@lxw", "stop", "web", "--all"); r.Code != 0 {
		t.Fatal(r.ErrOut)
	}
	wait.For(t, "the history says who stopped web", func() bool {
		return strings.Contains(m.Run("events", "--app", "web").Out, "stop everywhere, by alice (operator) from n3@lxw")
	})
	if r := m.Run("cookie", "logins"); !regexp.MustCompile(`(?m)^alice +operator +valid `).MatchString(r.Out) {
		t.Errorf("%+v", r)
	}
	runRecorded := func(args ...string) { // a command has only two seconds to add itself to the history
		t.Helper()
		wait.For(t, args[0]+" is recorded in time", func() bool { return !strings.Contains(m.Run(args...).ErrOut, "may be missing in the history") })
	}
	runRecorded("rpc", "n2@lxw", "echo", "secret")
	m.Run("backup", "saved.json")
	runRecorded("restore", "saved.json")
	for _, command := range []string{"make a login for alice (operator)", "rpc echo", "restore"} {
		wait.For(t, "the history has: "+command, func() bool {
			return strings.Contains(m.Run("events").Out, command+", by somebody with the cookie from n")
		})
	}
	m.Run("cookie", "revoke", "alcie")
	wait.For(t, "the history says that a revocation has failed", func() bool { return strings.Contains(m.Run("events").Out, "could not revoke the logins of alcie") })
	if r := m.Run("cookie", "revoke", "alice"); r.Code != 0 || rig.WithoutSlowNotices(r.ErrOut) != "" {
		t.Fatalf("%+v", r)
	}
	for _, n := range nodes {
		if r := as("alice", n, "status"); r.Code != 4 || !strings.Contains(r.ErrOut, "the login was revoked") {
			t.Errorf("%s lets alice in: %+v", n, r)
		}
	}
	if code := follows.Wait(); code != 4 {
		t.Errorf("what alice was following ends with %d:\n%s", code, follows.Stderr())
	}
	running["n3@lxw"].Kill()
	m.Until("n3 is down", urls["n1@lxw"], func(d manager.ClusterStatus) bool { return d.Quorum.OK && d.Nodes[2].State == status.NodeDown })
	m.Must("cookie", "creds", "--dir", "later")
	if servers := m.Read("later/url"); strings.Count(servers, "tls://") != 3 {
		t.Errorf("while a voter is down, a login names only these servers: %s", servers)
	}
	for _, n := range nodes {
		running[n].Kill()
	}
	again := m.Begin("node", "--sname", "n2@lxw", "--config", "cluster.yaml")
	again.Says("waits for")
	if r := as("alice", "n2@lxw", "status"); r.Code != 4 {
		t.Errorf("without a quorum n2 lets alice in: %+v", r)
	}
	wait.For(t, "bob's login has expired", func() bool { return as("bob", "n2@lxw", "status").Code == 4 })
	if r := as("bob", "n2@lxw", "status"); !strings.Contains(r.ErrOut, "the login of bob expired at") {
		t.Errorf("%+v", r)
	}
}

// A login remembers its cluster, so commands need no --cluster. An existing
// login is protected from being overwritten by mistake.
func TestLoginBelongsToOnePersonAndCluster(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("cluster.yaml", "distributed: [{app: web, nodes: [n1@lxw]}]\napps: {web: {command: [lone]}}", "n1@lxw")
	m.Begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web", "--cluster", "prod").Says("app_started")
	m.prints(strings.Fields("cookie creds --role viewer --name alice --cluster prod")...)
	m.prints("status", "--creds", "alice")
	m.Fails(4, []string{"for another cluster: prod"}, "status", "--creds", "alice", "--cluster", "test")
	m.Fails(1, []string{"has the login of alice"}, strings.Fields("cookie creds --role admin --name bob --dir alice --cluster prod")...)
}
