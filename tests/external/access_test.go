//go:build linux

package external

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/testcookie"
)

// least returns the minimal permissions of a node, as an operator would set them.
func least(cluster string) jwt.Permissions {
	p := cred.Least(cluster, "", "")
	return jwt.Permissions{
		Pub: jwt.Permission{Allow: p.Publish, Deny: p.PublishDeny},
		Sub: jwt.Permission{Allow: p.Subscribe},
	}
}

// TestMinimalPermissionsSufficeInOperatorMode runs the example app on three servers in operator
// mode. Nodes, wardens and commands have only the minimal permissions. No server and no node may
// report a missing permission.
func TestMinimalPermissionsSufficeInOperatorMode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	op := newOperator(t)
	servers := rig.StartServers(t, op.conf)
	w := newWorld(t, "", three...)
	login := []string{"--server", rig.URLs(servers), "--creds", w.Write("node.creds", string(newCreds(t, op.account, least(w.cluster))))}
	full := w.Write("full.creds", string(op.creds))
	r := newRunWith(t, w, natstest.Connect(t, rig.URLs(servers), nats.UserCredentials(full)), login, login)
	r.begin(3, []string{"s1", "s2", "s3"})
	r.killAndReturn(2)
	w.waitEvents("failover", append([]string{"--app", app}, login...)...)
	w.waitEvents("app_stopped", append([]string{"--app", app}, login...)...)
	r.command("verify")
	r.talks(login...)
	r.command("takeover", app, "--to", "node3@lxw")
	file := w.File("backup.json")
	r.command("backup", file)
	if out := r.command("restore", file); !strings.Contains(out, "app.myapp") || !strings.Contains(out, "the backup is not newer") {
		t.Errorf("restore into the cluster it is of:\n%s", out)
	}
	out, account := r.command("doctor", "--sname", "node1@lxw"), "REGENT"
	if strings.Contains(out, ", version 2.12.0\n") { // this server tells only the account's key
		account, _ = op.account.PublicKey()
	}
	if strings.Contains(out, "failed") || !strings.Contains(out, "bucket regent_default has the right settings and 3 replicas") ||
		!strings.Contains(out, "ok       permissions: this login has all rights that a node needs: 11 to publish, 11 to subscribe\nok       accounts: the nodes are in "+account+".") {
		t.Errorf("doctor:\n%s", out)
	}
	r.end()
	for _, name := range three {
		if said := r.nodes[name].Stderr(); strings.Contains(strings.ToLower(said), "permissions violation") {
			t.Errorf("%s lacks a right:\n%s", name, said)
		}
	}
	for _, s := range servers {
		if log := s.Stderr(); strings.Contains(log, "Violation") {
			t.Errorf("%s:\n%s", s.Name, log)
		}
	}
}

// talks runs each messaging command against node2.
func (r *threeNodes) talks(login ...string) {
	r.t.Helper()
	for _, c := range []struct {
		in, want string
		args     []string
	}{
		{"", "pong node2@lxw ", []string{"ping", "node2@lxw"}},
		{"", `"name":"myapp"`, []string{"rpc", "node2@lxw", "apps"}},
		{"", "<node2@lxw/", []string{"spawn", "node2@lxw", "echo", "hello"}},
		{"", "", []string{"send", "node2@lxw/inbox", "hello"}},
		{"", `"hello"`, []string{"rpc", "node2@lxw", "inbox"}},
		{"node\nsend inbox again\nexit\n", `"node2@lxw"`, []string{"remsh", "node2@lxw"}},
	} {
		out, errOut, code := r.w.runWith(c.in, append(c.args, login...)...)
		if code != 0 || rig.WithoutSlowNotices(errOut) != "" || !strings.Contains(out, c.want) {
			r.t.Errorf("%s ended with %d, without %q:\n%s%s", strings.Join(c.args, " "), code, c.want, out, errOut)
		}
	}
}

// The servers accept the public key derived from the cookie. A node with the
// same cluster name but another cookie is refused. A second cluster with its
// own name and cookie can share the servers, and neither cluster sees the
// other.
func TestNodesLogInWithTheKeyOfTheirCookie(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	ours, theirs, beside := newWorld(t, "", "node1"), newWorld(t, "", "node2"), newWorld(t, "", "node1")
	for _, w := range []*world{theirs, beside} {
		w.Write("cookie", testcookie.Of("another"))
	}
	beside.cluster = "beside"
	first := ours.must("cookie", "creds", "--stanza", "--system")
	_, second, _ := strings.Cut(beside.must("cookie", "creds", "--stanza"), "accounts {\n")
	s := rig.StartServer(t, rig.JetStream+strings.Replace(first, "accounts {\n", "accounts {\n"+strings.TrimSuffix(second, "}\n"), 1))

	n := ours.node("node1", "--server", s.URL(""))
	stranger := theirs.node("node2", "--server", s.URL(""))
	neighbour := beside.node("node1", "--server", s.URL(""))
	for _, w := range []*world{ours, beside} {
		w.waitSessions(w.names, "--server", s.URL(""))
		if out := w.must("status", "--server", s.URL(""), "--json"); strings.Contains(out, "node2@lxw") {
			t.Errorf("cluster %s knows the node with another cookie:\n%s", w.cluster, out)
		}
	}
	if strings.Contains(n.Stderr(), "no credentials are sent") {
		t.Errorf("a warning about missing credentials:\n%s", n.Stderr())
	}
	stranger.Exits(4)
	if said := stranger.Stderr(); !strings.Contains(said, "\nhint: ") || !strings.Contains(said, "--stanza") {
		t.Errorf("no hint for the cookie that the server does not know:\n%s", said)
	}
	if _, errOut, code := theirs.run("status", "--server", s.URL("")); code != 4 {
		t.Errorf("a client with another cookie ended with %d:\n%s", code, errOut)
	}
	ours.must("start", app, "--on", "node1@lxw", "--server", s.URL(""))
	c := newCLI(ours, s.URL(""))
	c.everything()
	c.watches()
	c.system()
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
	beside.startAppAndStopNode(neighbour, "--server", s.URL(""))
}

// TestNodeUsesNATSCLIContext: a node uses a context of the nats CLI. The context has a user with a
// password, TLS certificates for both sides, and its own inbox prefix.
func TestNodeUsesNATSCLIContext(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	files := newTLSFiles(t, w.Dir)
	s := rig.StartServer(t, rig.JetStream+fmt.Sprintf(`authorization { users: [ {user: alice, password: "s3cr3t-word"} ] }
tls { cert_file: %q, key_file: %q, ca_file: %q, verify: true }
`, files.cert, files.key, files.ca))
	w.context("prod", fmt.Sprintf(`{"description":"", "url":%q, "user":"alice", "password":"s3cr3t-word", "ca":%q, "cert":%q, "key":%q, "inbox_prefix":"_INBOX_prod"}`,
		s.URL(""), files.ca, files.cert, files.key))
	w.context("wrong", fmt.Sprintf(`{"description":"", "url":%q, "user":"alice", "password":"wr0ng", "ca":%q, "cert":%q, "key":%q}`,
		s.URL(""), files.ca, files.cert, files.key))
	n := w.node("node1", "--context", "prod")
	tls := []string{"--tlsca", files.ca, "--tlscert", files.cert, "--tlskey", files.key}
	nc := natstest.Connect(t, s.URL("alice:s3cr3t-word"), nats.RootCAs(files.ca), nats.ClientCert(files.cert, files.key))
	w.waitUp(nc, "node1")
	if subs := subscriptions(t, s); !strings.Contains(subs, `"_INBOX_prod.`) {
		t.Errorf("the inbox prefix of the context is not used: %s", subs)
	}
	w.must("status", "--context", "prod")
	w.must(append([]string{"status", "--server", s.URL("alice:s3cr3t-word")}, tls...)...)
	if _, errOut, code := w.run("status", "--context", "wrong"); code != 4 {
		t.Errorf("a context with a wrong password ended with %d:\n%s", code, errOut)
	}
	if _, errOut, code := w.run("status", "--context", "none"); code != 2 || !strings.Contains(errOut, "no such context") {
		t.Errorf("a context that is not there ended with %d:\n%s", code, errOut)
	}
	checkSecret(t, "s3cr3t-word", w.File("state"))
	checkSecret(t, "s3cr3t-word", w.File("run"))
	w.startAppAndStopNode(n, "--context", "prod")

	refused := newWorld(t, "", "node1")
	refused.node("node1", "--server", s.URL("alice:s3cr3t-word")).Exits(4) // this node does not trust the server's CA
	again := newWorld(t, "", "node1")
	again.node("node1", append([]string{"--server", s.URL("alice:wr0ng")}, tls...)...).Exits(4)
}

// context writes a context of the nats CLI.
func (w *world) context(name, text string) {
	w.T.Helper()
	dir := filepath.Join(w.Dir, ".config", "nats", "context")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		w.T.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".json"), []byte(text), 0o600); err != nil {
		w.T.Fatal(err)
	}
}

// A node can log in with an NKey file that is not derived from the cookie.
func TestNodeLogsInWithNKeyFile(t *testing.T) {
	t.Parallel()
	seed, key := newUserKey(t)
	s := rig.StartServer(t, rig.JetStream+"authorization { users: [ { nkey: "+key+" } ] }\n")
	w := newWorld(t, "", "node1")
	file := w.Write("node.nk", seed)
	n := w.node("node1", "--server", s.URL(""), "--nkey", file)
	option, err := nats.NkeyOptionFromSeed(file)
	if err != nil {
		t.Fatal(err)
	}
	w.waitUp(natstest.Connect(t, s.URL(""), option), "node1")
	w.startAppAndStopNode(n, "--server", s.URL(""), "--nkey", file)
}

// TestNodeOnLeafUsesBucketOnHub: a hub and a leaf server both have JetStream, each with its own
// domain. One node uses the hub and one the leaf. The bucket is on the hub.
func TestNodeOnLeafUsesBucketOnHub(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p := port.Free(t, 1)
	hub := rig.NewServer(t, "hub", strings.Replace(rig.JetStream, "{", "{ domain: hub,", 1)+fmt.Sprintf("leafnodes { listen: \"127.0.0.1:%d\" }\n", p[0]))
	hub.Boot()
	rig.AwaitHealthy(hub)
	leaf := rig.NewServer(t, "leaf", strings.Replace(rig.JetStream, "{", "{ domain: edge,", 1)+fmt.Sprintf("leafnodes { remotes: [ { url: \"nats://127.0.0.1:%d\" } ] }\n", p[0]))
	leaf.Boot()
	rig.AwaitHealthy(leaf)
	w := newWorld(t, "", "node1", "node2")
	atHub := w.node("node1", "--server", hub.URL(""))
	atLeaf := w.node("node2", "--server", leaf.URL(""), "--js-domain", "hub")
	nc := natstest.Connect(t, hub.URL(""))
	w.waitUp(nc, "node1")
	w.waitUp(nc, "node2")
	if js := jetStreamAt(t, leaf); strings.Contains(js, "KV_regent_default") {
		t.Errorf("a bucket at the leaf: %s", js)
	}
	w.must("start", app, "--all", "--server", leaf.URL(""), "--js-domain", "hub")
	w.waitStart(1, []string{"node1"}, "normal")
	atHub.Kill()
	w.waitStart(2, []string{"node2"}, "failover")
	w.waitEvents("failover", "--app", app, "--server", leaf.URL(""), "--js-domain", "hub")
	if code := atLeaf.Terminate(); code != 0 {
		t.Errorf("node2 ended with %d after SIGTERM", code)
	}
}

// TestLeafWithoutJetStreamForwardsToHub: a leaf server without JetStream passes requests on to the hub.
func TestLeafWithoutJetStreamForwardsToHub(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p := port.Free(t, 1)
	hub := rig.NewServer(t, "hub", strings.Replace(rig.JetStream, "{", "{ domain: hub,", 1)+fmt.Sprintf("leafnodes { listen: \"127.0.0.1:%d\" }\n", p[0]))
	hub.Boot()
	rig.AwaitHealthy(hub)
	leaf := rig.NewServer(t, "leaf", fmt.Sprintf("leafnodes { remotes: [ { url: \"nats://127.0.0.1:%d\" } ] }\n", p[0]))
	leaf.Boot()
	rig.AwaitHealthy(leaf)
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", leaf.URL(""), "--js-domain", "hub")
	w.waitUp(natstest.Connect(t, hub.URL("")), "node1")
	w.startAppAndStopNode(n, "--server", leaf.URL(""), "--js-domain", "hub")
}
