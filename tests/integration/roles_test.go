//go:build linux

package integration

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/roletable"
)

// TestRolesTable checks that each role can run exactly the commands listed in
// docs/access.md. tests/security checks that the servers enforce the table.
func TestRolesTable(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	url := m.configure("cluster.yaml", "distributed: [{app: web, nodes: [n1@lxw]}]\napps: {web: {command: [/bin/sleep, infinity]}}", "n1@lxw")["n1@lxw"]
	n1 := m.begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web")
	m.until("web runs", url, runsOn("web", "n1@lxw"))
	for _, role := range roletable.Who[:3] {
		if r := m.run("cookie", "creds", "--role", role, "--name", role, "--dir", role); r.code != 0 {
			t.Fatal(r.errOut)
		}
	}
	m.run("stop", "web", "--creds", "viewer")
	n1.says("refused.stop") // a refused command must also appear in the node's log
	cookie := m.file("cookie")
	for _, c := range roletable.Read(t, "web", "n1@lxw") {
		for _, role := range roletable.Who {
			with := c.Args
			m.env = append(withoutOurs(m.env), "HOME="+m.dir, "XDG_RUNTIME_DIR="+m.file("run"))
			if role == "cookie" {
				m.env = append(m.env, "REGENT_COOKIE_FILE="+cookie)
			} else if with[0] != "cookie" || with[1] != "creds" {
				with = append(slices.Clone(with), "--creds", role)
			}
			r := m.run(with...)
			refused := r.code == 4 || strings.Contains(r.errOut, "cookie file")
			if c.May[role] == refused {
				t.Errorf("%s: regent %s ended with %d, the table says %t:\n%s", role, strings.Join(with, " "), r.code, c.May[role], r.errOut)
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
	urls := m.configure("cluster.yaml", longLease+"sync: {optional: [n1@lxw, n2@lxw, n3@lxw], timeout: 20s}\ndistributed: [{app: web, nodes: [n1@lxw, n2@lxw, n3@lxw]}]\napps: {web: {command: [/bin/sleep, infinity]}}", nodes...)
	running := map[string]*process{}
	for _, n := range nodes {
		running[n] = m.begin("node", "--sname", n, "--config", "cluster.yaml", "--start", "web")
	}
	for _, n := range nodes {
		m.until("web runs", urls[n], runsOn("web", "n1@lxw"))
	}
	m.ready(urls, "web")
	m.until("the cluster is at rest", urls["n1@lxw"], atRest)
	for _, args := range []string{"--name alice --expires 30d", "--name bob --expires 1s"} {
		name := strings.Fields(args)[1]
		if r := m.run(append(strings.Fields("cookie creds --role operator --dir "+name), strings.Fields(args)...)...); r.code != 0 {
			t.Fatal(r.errOut)
		}
	}
	if servers := m.read("alice/url"); strings.Count(servers, "tls://") != 3 {
		t.Errorf("a login names only these servers: %s", servers)
	}
	as := func(who, node string, args ...string) result {
		return m.run(append(args, "--creds", who, "--server", "tls://"+urls[node])...)
	}
	follows := m.begin("events", "--follow", "--creds", "alice", "--server", "tls://"+urls["n2@lxw"])
	within(t, "alice follows the history", func() bool { return strings.Contains(follows.out.String(), "app_started") })
	if r := as("alice", "n3@lxw", "stop", "web", "--all"); r.code != 0 {
		t.Fatal(r.errOut)
	}
	within(t, "the history says who stopped web", func() bool {
		return strings.Contains(m.run("events", "--app", "web").out, "stop everywhere, by alice (operator) from n3@lxw")
	})
	if r := m.run("cookie", "logins"); !regexp.MustCompile(`(?m)^alice +operator +valid `).MatchString(r.out) {
		t.Errorf("%+v", r)
	}
	m.run("rpc", "n2@lxw", "echo", "secret")
	m.run("backup", "saved.json")
	m.run("restore", "saved.json")
	for _, command := range []string{"make a login for alice (operator)", "rpc echo", "restore"} {
		within(t, "the history has: "+command, func() bool {
			return strings.Contains(m.run("events").out, command+", by somebody with the cookie from n")
		})
	}
	m.run("cookie", "revoke", "alcie")
	within(t, "the history says that a revocation has failed", func() bool { return strings.Contains(m.run("events").out, "could not revoke the logins of alcie") })
	if r := m.run("cookie", "revoke", "alice"); r.code != 0 || waitNotice.ReplaceAllString(r.errOut, "") != "" {
		t.Fatalf("%+v", r)
	}
	for _, n := range nodes {
		if r := as("alice", n, "status"); r.code != 4 || !strings.Contains(r.errOut, "the login was revoked") {
			t.Errorf("%s lets alice in: %+v", n, r)
		}
	}
	if code := follows.end(); code != 4 {
		t.Errorf("what alice was following ends with %d:\n%s", code, &follows.errOut)
	}
	for _, n := range nodes {
		running[n].kill()
	}
	again := m.begin("node", "--sname", "n2@lxw", "--config", "cluster.yaml")
	again.says("waits for")
	if r := as("alice", "n2@lxw", "status"); r.code != 4 {
		t.Errorf("without a quorum n2 lets alice in: %+v", r)
	}
	within(t, "bob's login has expired", func() bool { return as("bob", "n2@lxw", "status").code == 4 })
	if r := as("bob", "n2@lxw", "status"); !strings.Contains(r.errOut, "the login of bob expired at") {
		t.Errorf("%+v", r)
	}
}

func runsOn(app, node string) func(manager.ClusterStatus) bool {
	return func(d manager.ClusterStatus) bool {
		return slices.ContainsFunc(d.Apps, func(a status.App) bool {
			return string(a.Name) == app && a.State == status.AppRunning && string(a.Node) == node
		})
	}
}

func within(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(runMax); !ok(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: %s", runMax, what)
		}
	}
}

// A login remembers its cluster, so commands need no --cluster. An existing
// login is protected from being overwritten by mistake.
func TestLoginBelongsToOnePersonAndCluster(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.configure("cluster.yaml", "distributed: [{app: web, nodes: [n1@lxw]}]\napps: {web: {command: [/bin/sleep, infinity]}}", "n1@lxw")
	m.begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web", "--cluster", "prod").says("app_started")
	m.prints(strings.Fields("cookie creds --role viewer --name alice --cluster prod")...)
	m.prints("status", "--creds", "alice")
	m.fails(4, []string{"for another cluster: prod"}, "status", "--creds", "alice", "--cluster", "test")
	m.fails(1, []string{"has the login of alice"}, strings.Fields("cookie creds --role admin --name bob --dir alice --cluster prod")...)
}
