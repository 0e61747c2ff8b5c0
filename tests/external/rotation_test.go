//go:build linux

package external

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

var (
	oldCookie = rig.HostCookie
	newCookie = testcookie.Of("another")
)

// TestCookieRotation replaces the cookie while everything runs. The nodes keep
// their sessions, and the app keeps its process and epoch. A client with only
// the old cookie is disconnected and refused. The app's own login stays valid.
// If a node has no new cookie, the rotation stops at that step. A node that was
// left out is refused when it returns.
func TestCookieRotation(t *testing.T) {
	t.Parallel()
	four := append(slices.Clone(three), "node4")
	v := newVoters(t, four...)
	v.configure(three...)
	apart := v.Write("apart", oldCookie) // the cookie file of node3, as if it were on its own machine
	v.boot([]string{"node1", "node2", "node4"})
	v.boot([]string{"node3"}, "--cookie-file", apart)
	v.healthy("node1", 3, four...)
	v.must("start", app, "--all", "--server", v.tls("node1"))
	v.restarted(v.tls("node1"), 0)
	v.waitForCopies("node1", 3)
	before := v.starts()
	theApp := v.asApp("node1")
	stranger := v.holder(oldCookie, "node2")
	leaves := jetstream.StreamConfig{Name: "late", Subjects: []string{"x.*"}, RePublish: &jetstream.RePublish{Source: "x.*", Destination: "$KV.regent_default.app." + app}}
	if _, err := streams(t, stranger).CreateStream(t.Context(), leaves); err != nil {
		t.Fatal(err)
	}

	rotate := func(flags ...string) (string, string, int) {
		return v.run(append([]string{"cookie", "rotate", "--server", v.tls("node1")}, flags...)...)
	}
	if _, errOut, code := rotate(); code != 2 || !strings.Contains(errOut, "cookie init") {
		t.Errorf("without a new cookie it ended with %d:\n%s", code, errOut)
	}
	v.Write("cookie.next", newCookie)
	if _, errOut, code := rotate(); code != 1 || !strings.Contains(errOut, "cookie on node3@lxw: this node has no such cookie") || !strings.Contains(errOut, "hint: ") {
		t.Errorf("with a node that has no new cookie it ended with %d:\n%s", code, errOut)
	}
	v.must("status", "--server", v.tls("node3")) // node3 uses the old cookie and knows no other
	if code := v.nodes["node4"].Terminate(); code != 0 {
		t.Errorf("node4 ended with %d after SIGTERM", code)
	}
	v.boot([]string{"node4"}) // in the middle of the rotation
	v.healthy("node1", 3, four...)
	sessions := v.sessions("node1")
	v.nodes["node4"].Kill()
	wait.For(t, "node4 is down", func() bool {
		return strings.Contains(v.must("status", "--json", "--server", v.tls("node1")), `{"name":"node4@lxw","state":"down"`)
	})
	v.Write("apart.next", newCookie)
	if _, errOut, code := rotate(); code != 1 || !strings.Contains(errOut, "down or have never run: node4@lxw") || !strings.Contains(errOut, "--without node4@lxw") {
		t.Errorf("without a node that is down it ended with %d:\n%s", code, errOut)
	}
	out, errOut, code := rotate("--without", "node4@lxw")
	if code != 0 || !strings.Contains(out, "3/3 drop    node1@lxw, node2@lxw, node3@lxw\n") || !strings.Contains(out, "mv ") {
		t.Fatalf("it ended with %d:\n%s%s", code, out, errOut)
	}

	if now := v.starts(); !slices.Equal(now, before) || !now[0].alive() {
		t.Errorf("starts of the app: %v, before the rotation %v", now, before)
	}
	v.healthy("node1", 3, three...)
	delete(sessions, "node4@lxw")
	now := v.sessions("node1")
	delete(now, "node4@lxw")
	if !maps.Equal(now, sessions) {
		t.Errorf("sessions %v, before the rotation %v", now, sessions)
	}
	wait.For(t, "the app connects again with its old login", func() bool {
		return theApp.Stats().Reconnects > 0 && theApp.Publish("regent.default.app.myapp.said", nil) == nil && theApp.FlushTimeout(time.Second) == nil
	})
	wait.For(t, "the holder of the old cookie is out", func() bool { return !stranger.IsConnected() })
	js := streams(t, v.holder(newCookie, "node1"))
	wait.For(t, "JetStream answers after the rotation", func() bool {
		_, err := js.Stream(t.Context(), leaves.Name)
		if err == nil {
			t.Fatal("the holder of the old cookie has left a stream that writes records")
		}
		return errors.Is(err, jetstream.ErrStreamNotFound)
	})

	v.must("status", "--server", v.tls("node2")) // this command logs in with the file cookie.next
	v.Write("old", oldCookie)
	if _, errOut, code := v.run("status", "--server", v.tls("node1"), "--cookie-file", v.File("old")); code != 4 || !strings.Contains(errOut, "hint: ") {
		t.Errorf("the old cookie ended with %d:\n%s", code, errOut)
	}
	// node4 was down when the rotation finished, and has only the old cookie.
	late := v.node("node4", "--cookie-file", v.File("old"))
	late.Exits(4)
	if said := late.Stderr(); !strings.Contains(said, "copy the new file to this machine") {
		t.Errorf("a node that was away for it said:\n%s", said)
	}
	// node2 remembers the rotation, although it restarts with the old cookie file.
	if code := v.nodes["node2"].Terminate(); code != 0 {
		t.Errorf("node2 ended with %d after SIGTERM", code)
	}
	v.boot([]string{"node2"}, "--cookie-file", v.File("old"))
	v.nodes["node2"].Exits(4)
	if said := v.nodes["node2"].Stderr(); !strings.Contains(said, "the cookie was replaced by another one") {
		t.Errorf("a node that was given what it has dropped said:\n%s", said)
	}
	v.boot([]string{"node2"})
	v.healthy("node1", 3, three...)
	v.Write("cookie", newCookie)
	v.Remove(v.File("cookie.next"))
	v.boot([]string{"node4"})
	v.healthy("node1", 3, four...)
	v.stopAll()
}

// sessions returns the sessions of all nodes, as one node reports them.
func (v *voters) sessions(asked string) map[string]string {
	v.T.Helper()
	var doc status.Document
	if err := json.Unmarshal([]byte(v.must("status", "--json", "--server", v.tls(asked))), &doc); err != nil {
		v.T.Fatal(err)
	}
	all := map[string]string{}
	for _, n := range doc.Nodes {
		all[string(n.Name)] = string(n.Session)
	}
	return all
}

// asApp connects with the login that the app's process got.
func (v *voters) asApp(at string) *nats.Conn {
	v.T.Helper()
	text, err := os.ReadFile(v.File("nats.log"))
	if err != nil {
		v.T.Fatal(err)
	}
	given := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		given[strings.TrimPrefix(name, "REGENT_NATS_")] = value
	}
	return natstest.Connect(v.T, v.tls(at), nats.UserCredentials(given["CREDS"]), nats.RootCAs(given["CA"]),
		nats.ClientCert(given["CERT"], given["KEY"]), nats.CustomInboxPrefix(given["INBOX"]))
}

// streams returns a JetStream client on nc.
func streams(t *testing.T, nc *nats.Conn) jetstream.JetStream {
	t.Helper()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	return js
}

// holder connects to the named node with a login derived from the given cookie.
func (v *voters) holder(cookie, at string) *nats.Conn {
	v.T.Helper()
	c, err := cred.NewCookie(cookie, false)
	if err != nil {
		v.T.Fatal(err)
	}
	a, err := cred.Derive(c, v.cluster)
	if err != nil {
		v.T.Fatal(err)
	}
	opts, err := a.Access(cred.Cluster).Options("holder")
	if err != nil {
		v.T.Fatal(err)
	}
	return natstest.Connect(v.T, v.tls(at), opts...)
}

// conns returns the connections of nodes and wardens to these servers, with their number, name and
// user.
func conns(t *testing.T, servers ...*rig.Server) []string {
	t.Helper()
	var all []string
	for _, s := range servers {
		resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/connz?auth=true", s.Monitor))
		if err != nil {
			t.Fatal(err)
		}
		var z struct {
			Connections []struct {
				CID            uint64 `json:"cid"`
				Name           string `json:"name"`
				AuthorizedUser string `json:"authorized_user"`
			} `json:"connections"`
		}
		err = json.NewDecoder(resp.Body).Decode(&z)
		if err := errors.Join(err, resp.Body.Close()); err != nil {
			t.Fatal(err)
		}
		for _, c := range z.Connections {
			if strings.Contains(c.Name, "@lxw") && !strings.HasSuffix(c.Name, "(alternate)") {
				all = append(all, fmt.Sprintf("%s %d %s as %s", s.Name, c.CID, c.Name, c.AuthorizedUser))
			}
		}
	}
	slices.Sort(all)
	return all
}

// userLine returns the line that defines the nodes' user in the output of
// "cookie creds --stanza".
func userLine(stanza string) string {
	return regexp.MustCompile(`(?m)^ *\{ nkey: .*\n`).FindString(stanza)
}

// userKey returns the cookie's public key from the output of "cookie creds
// --stanza".
func userKey(stanza string) string { return strings.Trim(strings.Fields(userLine(stanza))[2], ",") }

// stays fails the test if a node's session, the app's process or the app's
// epoch has changed.
func (w *world) stays(sessions map[string]string, starts []instance, login ...string) {
	w.T.Helper()
	if now := w.waitSessions(slices.Sorted(maps.Keys(sessions)), login...); !maps.Equal(now, sessions) {
		w.T.Errorf("sessions %v, before the rotation %v", now, sessions)
	}
	if now := w.starts(); !slices.Equal(now, starts) || !now[0].alive() {
		w.T.Errorf("starts of the app: %v, before the rotation %v", now, starts)
	}
}

// TestCookieRotationOutside replaces the cookie while everything runs, on an external NATS whose
// servers know the cookie's key. No node may use the new key while one of the servers lacks it.
// After the rotation nobody uses the old key, so it can be removed from the servers. A node with
// the old cookie is refused before and after that.
func TestCookieRotationOutside(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", three...)
	first := w.must("cookie", "creds", "--stanza")
	w.Write("cookie.next", newCookie)
	second := w.must("cookie", "creds", "--stanza", "--cookie-file", w.File("cookie.next"))
	w.Remove(w.File("cookie.next"))
	servers := rig.StartServers(t, first)
	login := []string{"--server", rig.URLs(servers)}
	nodes := map[string]*rig.Process{}
	for _, name := range three {
		nodes[name] = w.node(name, login...)
	}
	w.waitSessions(w.names, login...)
	w.must(append([]string{"start", app, "--all"}, login...)...)
	w.waitStart(1, []string{"node1"}, "normal")
	nodes["node3"].Kill()
	starts, sessions := w.starts(), w.waitSessions(three[:2], login...)

	w.Write("cookie.next", newCookie)
	rotate := func() (string, string, int) {
		return w.run(append([]string{"cookie", "rotate", "--without", "node3@lxw"}, login...)...)
	}
	shown := func(key string) func() bool {
		return func() bool {
			all := conns(t, servers...) // two connections of each node and one of its warden
			return len(all) == 6 && !slices.ContainsFunc(all, func(c string) bool { return !strings.HasSuffix(c, " as "+key) })
		}
	}
	refused := func(by ...*rig.Server) {
		t.Helper()
		before := conns(t, servers...)
		out, errOut, code := rotate()
		if code != 1 || strings.Contains(out, "2/3") || !strings.Contains(errOut, "cookie on node1@lxw: an external NATS server does not accept the new cookie's key: ") ||
			!slices.ContainsFunc(by, func(s *rig.Server) bool { return strings.Contains(errOut, s.URL("")) }) || !strings.Contains(errOut, "hint: ") || !strings.Contains(errOut, "cookie creds --stanza --cookie-file "+w.File("cookie.next")) {
			t.Errorf("while %d servers lack the new key it ended with %d:\n%s%s", len(by), code, out, errOut)
		}
		if now := conns(t, servers...); !slices.Equal(now, before) {
			t.Errorf("connections\n%s\nbefore\n%s", strings.Join(now, "\n"), strings.Join(before, "\n"))
		}
	}
	wait.For(t, "all show the old key", shown(userKey(first)))
	for i, s := range servers {
		refused(servers[i:]...)
		s.Reload("users: [\n", "users: [\n"+userLine(second))
	}
	w.stays(sessions, starts, login...)

	out, errOut, code := rotate()
	if code != 0 || !strings.Contains(out, "3/3 drop    node1@lxw, node2@lxw\n") || !strings.Contains(out, "Remove its keys from the configuration of each NATS server, then reload them: "+userKey(first)+" ") {
		t.Fatalf("it ended with %d:\n%s%s", code, out, errOut)
	}
	wait.For(t, "all show the new key", shown(userKey(second)))
	w.stays(sessions, starts, login...)
	w.Write("old", oldCookie)
	late := w.node("node3", append(login, "--cookie-file", w.File("old"))...)
	late.Exits(4)
	if said := late.Stderr(); !strings.Contains(said, "another cookie") {
		t.Errorf("a node with the old cookie said:\n%s", said)
	}

	for _, s := range servers {
		s.Reload(userLine(first), "")
	}
	w.stays(sessions, starts, login...) // the status request logs in with the file cookie.next
	if _, errOut, code := w.run(append([]string{"status", "--cookie-file", w.File("old")}, login...)...); code != 4 || !strings.Contains(errOut, "hint: ") {
		t.Errorf("the old cookie ended with %d:\n%s", code, errOut)
	}
	late = w.node("node3", append(login, "--cookie-file", w.File("old"))...)
	late.Exits(4)

	// node2 remembers the rotation, although the old cookie file is still in place.
	if code := nodes["node2"].Terminate(); code != 0 {
		t.Errorf("node2 ended with %d after SIGTERM", code)
	}
	w.node("node2", append(login, "--start", app)...)
	w.waitSessions(three[:2], login...)
	w.Write("cookie", newCookie)
	w.Remove(w.File("cookie.next"))
	w.node("node3", append(login, "--start", app)...)
	w.waitSessions(three, login...)

	// The warden must also log in with the new key. The app moves after the warden
	// has recorded that its node is dead.
	nodes["node1"].Kill()
	w.waitStart(2, []string{"node2", "node3"}, "failover")
	wait.For(t, "the warden of node1 has written its proof", func() bool {
		out, _, code := w.run(append([]string{"events", "--node", "node1@lxw"}, login...)...)
		return code == 0 && strings.Contains(out, "certified")
	})
}

// The nodes must not switch to a new key that is outside the bucket's account
// or lacks a node's permissions, even if the servers accept that key.
func TestKeyOfAnotherAccountIsNotUsed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	key := func(file string) string {
		return userKey(w.must("cookie", "creds", "--stanza", "--cookie-file", w.File(file)))
	}
	w.Write("cookie.next", newCookie)
	conf := func(here, there string) string {
		return fmt.Sprintf("accounts {\n  HERE { jetstream: enabled, users: [ {nkey: %s}\n%s ] }\n  THERE { jetstream: enabled, users: [ %s ] }\n}\n", key("cookie"), here, there)
	}
	elsewhere, poor, good := conf("", "{nkey: "+key("cookie.next")+"}"),
		conf("{nkey: "+key("cookie.next")+`, permissions: { publish: { deny: "$KV.>" } } }`, ""), conf("{nkey: "+key("cookie.next")+"}", "")
	s := rig.StartServer(t, rig.JetStream+elsewhere)
	login := []string{"--server", s.URL("")}
	w.Remove(w.File("cookie.next"))
	w.node("node1", login...)
	w.waitSessions(w.names, login...)
	w.must(append([]string{"start", app}, login...)...)
	w.waitStart(1, []string{"node1"}, "normal")
	starts, sessions := w.starts(), w.waitSessions(w.names, login...)
	w.Write("cookie.next", newCookie)
	refused := func(why string) {
		t.Helper()
		out, errOut, code := w.run(append([]string{"cookie", "rotate"}, login...)...)
		if code != 1 || strings.Contains(out, "2/3") || !strings.Contains(errOut, "does not accept the new cookie's key: "+s.URL("")+": "+why) {
			t.Errorf("it ended with %d:\n%s%s", code, out, errOut)
		}
	}
	refused(`open bucket "regent_default": `)
	s.Reload(elsewhere, poor)
	refused("nothing can be written with the key: ")
	s.Reload(poor, good)
	w.must(append([]string{"cookie", "rotate"}, login...)...)
	w.stays(sessions, starts, login...)
}

// On an external NATS the bucket is tied to one cookie. It is transferred to
// the new cookie when a node restarts with the new cookie and also accepts the
// old one.
func TestRestartMovesExternalBucketToNewCookie(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	first := w.must("cookie", "creds", "--stanza")
	w.Write("cookie", newCookie)
	second := w.must("cookie", "creds", "--stanza")
	s := rig.StartServer(t, rig.JetStream+strings.Replace(first, "users: [\n", "users: [\n"+userLine(second), 1))
	up := func() {
		t.Helper()
		wait.For(t, "node1 is up", func() bool {
			out, _, code := w.run("status", "--server", s.URL(""))
			return code == 0 && strings.Contains(out, "node1@lxw  up") && strings.Contains(out, "quorum ok")
		})
	}
	w.Write("cookie", oldCookie)
	n := w.node("node1", "--server", s.URL(""))
	up()
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
	w.Write("cookie", newCookie)
	w.node("node1", "--server", s.URL("")).Exits(4)
	n = w.node("node1", "--server", s.URL(""), "--also-cookie-file", w.Write("other", oldCookie))
	up()
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
	n = w.node("node1", "--server", s.URL(""))
	up()
	w.startAppAndStopNode(n, "--server", s.URL(""))
	w.Write("cookie", oldCookie)
	w.node("node1", "--server", s.URL("")).Exits(4)
}

// If the nodes do not use the cookie to log in, a rotation only ties the bucket
// to the new cookie. No node reconnects.
func TestCookieRotationBesideCredentials(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	t.Run("credentials file", func(t *testing.T) {
		t.Parallel()
		op := newOperator(t)
		w := newWorld(t, "", "node1", "node2")
		s := rig.StartServer(t, rig.JetStream+op.conf)
		besideCredentials(w, s, "--server", s.URL(""), "--creds", w.Write("node.creds", string(op.creds)))
	})
	t.Run("user and password", func(t *testing.T) {
		t.Parallel()
		s := rig.StartServer(t, rig.JetStream+`authorization { users: [ {user: alice, password: "s3cr3t-word"} ] }`)
		besideCredentials(newWorld(t, "", "node1", "node2"), s, "--server", s.URL("alice:s3cr3t-word"))
	})
	t.Run("nothing", func(t *testing.T) {
		t.Parallel()
		s := rig.StartServer(t, rig.JetStream)
		besideCredentials(newWorld(t, "", "node1", "node2"), s, "--server", s.URL(""))
	})
}

func besideCredentials(w *world, s *rig.Server, login ...string) {
	t := w.T
	for _, name := range w.names {
		w.node(name, login...)
	}
	w.waitSessions(w.names, login...)
	w.must(append([]string{"start", app, "--all"}, login...)...)
	w.waitStart(1, []string{"node1"}, "normal")
	wait.For(t, "all connections are there", func() bool { return len(conns(t, s)) == 6 })
	starts, sessions, before := w.starts(), w.waitSessions(w.names, login...), conns(t, s)

	w.Write("cookie.next", newCookie)
	out := w.must(append([]string{"cookie", "rotate"}, login...)...)
	if !strings.Contains(out, "3/3 drop    node1@lxw, node2@lxw\na node whose cookie has fingerprint ") || strings.Contains(out, "Remove its keys") {
		t.Errorf("rotate said\n%s", out)
	}
	w.stays(sessions, starts, login...)
	if now := conns(t, s); !slices.Equal(now, before) {
		t.Errorf("connections\n%s\nbefore\n%s", strings.Join(now, "\n"), strings.Join(before, "\n"))
	}
	w.Write("old", oldCookie)
	late := w.node("node9", append(login, "--cookie-file", w.File("old"))...)
	late.Exits(4)
	if said := late.Stderr(); !strings.Contains(said, "another cookie") {
		t.Errorf("a node with the old cookie said:\n%s", said)
	}
	// This node has both cookies, but still prefers the old one. It must not tie
	// the bucket to the old cookie again.
	late = w.node("node9", login...)
	w.waitSessions([]string{"node1", "node2", "node9"}, login...)
	if code := late.Terminate(); code != 0 {
		t.Errorf("node9 ended with %d after SIGTERM", code)
	}
	w.Write("cookie", newCookie)
	w.Remove(w.File("cookie.next"))
	w.node("node9", login...)
	w.waitSessions([]string{"node1", "node2", "node9"}, login...)
}

// TestRotationWaitsForStoppedNodes: a node was shut down for maintenance. Before the cookie is
// replaced, the node must return, or the command must name it with --without.
func TestRotationWaitsForStoppedNodes(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, three...)
	v.configure(three...)
	v.boot([]string{"node1", "node2"})
	v.boot([]string{"node3"}, "--cookie-file", v.Write("apart", oldCookie))
	v.healthy("node1", 3, three...)
	v.waitForCopies("node1", 3)
	if code := v.nodes["node3"].Terminate(); code != 0 {
		t.Fatal(code)
	}
	v.Write("cookie.next", newCookie)
	out, errOut, code := v.run("cookie", "rotate", "--server", v.tls("node1"))
	if code != 1 || !strings.Contains(errOut, "node3@lxw") {
		t.Errorf("without node3 it ended with %d:\n%s%s", code, out, errOut)
	}
}

// TestCookieOfAbandonedRotationIsRefused: a rotation stops after its first step. Then the new
// cookie leaks, so the operator makes a third one. The leaked cookie must not be accepted.
func TestCookieOfAbandonedRotationIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1", "node2")
	v.configure("node1")
	v.boot([]string{"node1"})
	v.boot([]string{"node2"}, "--cookie-file", v.Write("apart", oldCookie))
	v.healthy("node1", 1, "node1", "node2")
	v.Write("cookie.next", newCookie)
	if _, errOut, code := v.run("cookie", "rotate", "--server", v.tls("node1")); code != 1 || !strings.Contains(errOut, "this node has no such cookie") {
		t.Fatalf("%d %s", code, errOut)
	}
	third := testcookie.Of("third")
	v.Write("cookie.next", third)
	v.Write("apart.next", third)
	out, errOut, code := v.run("cookie", "rotate", "--server", v.tls("node1"))
	if code != 0 {
		t.Errorf("exit %d:\n%s%s", code, out, errOut)
	}
	var who [2]*cred.Authority
	for i, text := range []string{newCookie, oldCookie} {
		c, err := cred.NewCookie(text, false)
		if err != nil {
			t.Fatal(err)
		}
		if who[i], err = cred.Derive(c, v.cluster); err != nil {
			t.Fatal(err)
		}
	}
	opts, err := who[0].Accepting(who[1]).Access(cred.Cluster).Options("thief") // this client accepts any server
	if err != nil {
		t.Fatal(err)
	}
	if nc, err := nats.Connect(v.tls("node1"), opts...); err == nil {
		nc.Close()
		t.Error("whoever has the leaked cookie is let in, with all rights")
	}
}

// TestCommandsWorkDuringCookieRotation: in the middle of a rotation the nodes use the new cookie
// and accept both. Every command must work while the user still has both files.
func TestCommandsWorkDuringCookieRotation(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1")
	v.configure("node1")
	v.boot([]string{"node1"})
	v.healthy("node1", 1, "node1")
	v.Write("cookie.next", newCookie)
	print := func(file string) string {
		return strings.TrimSpace(v.must("cookie", "show", "--cookie-file", v.File(file)))
	}
	a, b := print("cookie"), print("cookie.next")
	ask := service.Client{Conn: v.holder(oldCookie, "node1"), Cluster: "default"}
	for _, step := range []service.Request{{Use: a, Also: b}, {Use: b, Also: a}} {
		step.Verb = service.VerbCookie
		_ = ask.Call(t.Context(), "node1@lxw", step, nil)
	}
	v.must("status", "--server", v.tls("node1"))
	v.must("cookie", "logins", "--server", v.tls("node1"))
	if out, errOut, code := v.run("cookie", "creds", "--role", "viewer", "--name", "alice", "--dir", "alice", "--server", v.tls("node1")); code != 0 {
		t.Errorf("cookie creds ended with %d:\n%s%s", code, out, errOut)
	}
	if out, errOut, code := v.run("status", "--creds", "alice"); code != 0 {
		t.Errorf("status ended with %d:\n%s%s", code, out, errOut)
	}
}

// TestNodeWithCopiedDataDirectoryIsRefused: somebody copies the data directory of a running node
// and starts a node with the copy. The second node is refused, since the name is taken. It must not
// touch the app of the first.
func TestNodeWithCopiedDataDirectoryIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1")
	v.configure("node1")
	v.boot([]string{"node1"})
	v.healthy("node1", 1, "node1")
	v.must("start", app, "--all", "--server", v.tls("node1"))
	first := v.waitStart(1, []string{"node1"}, "normal")
	wait.For(t, "the data directory is copied", func() bool { // cp fails if the node renames a file meanwhile
		v.Remove(v.File("copy"))
		return exec.Command("cp", "-a", v.data("node1"), v.File("copy")).Run() == nil
	})
	second := v.Begin("node", "--sname", "node1@lxw", "--config", v.File("cluster.yaml"), "--data", v.File("copy"))
	second.Exits(7)
	if !first.alive() {
		t.Errorf("a node that was refused has killed the app of the running node:\n%s\n%s", second.Stderr(), v.must("events", "--server", v.tls("node1")))
	}
}
