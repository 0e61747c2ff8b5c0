//go:build linux

package external

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/internal/roletable"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// withRoles sets up a cluster whose app runs on node1. The server's configuration is the output of
// "cookie creds --stanza" plus the given text.
func withRoles(t *testing.T, more string, flags ...string) (*world, *rig.Server) {
	t.Helper()
	w := newWorld(t, "", "node1")
	more += "authorization { timeout: 60 }\n" // on a busy machine, a login can take more than the default of 2 s
	s := rig.StartServer(t, more+w.must(append([]string{"cookie", "creds", "--stanza"}, flags...)...))
	w.node("node1", append(flags, "--server", s.URL(""), "--start", app)...)
	w.waitStart(1, []string{"node1"}, "normal")
	return w, s
}

var newUser = regexp.MustCompile(`account (\S+), in the configuration of each NATS server, and of no other account:\n  (\{ nkey: (\w+), .* # \w+)\nThen run: `)

// makeLogin makes a login in the named directory. It returns the output of the command.
func (w *world) makeLogin(s *rig.Server, role, name string, flags ...string) string {
	w.T.Helper()
	return w.must(append([]string{"cookie", "creds", "--role", role, "--name", name, "--dir", name, "--server", s.URL("")}, flags...)...)
}

// letIn takes the output of "cookie creds" and adds the user in it to the
// server's configuration. It returns the user's public key.
func letIn(s *rig.Server, said string) string {
	s.T.Helper()
	found := newUser.FindStringSubmatch(said)
	if found == nil {
		s.T.Fatalf("it does not say which user the server needs:\n%s", said)
	}
	users := "  " + found[1] + " {\n    users: [\n"
	s.Reload(users, users+found[2]+"\n")
	return found[3]
}

// Each role must have exactly the rights that the table in docs/access.md
// lists.
func TestRolesTable(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, s := withRoles(t, rig.JetStream)
	for _, role := range roletable.Who[:3] {
		letIn(s, w.makeLogin(s, role, role))
	}
	for _, c := range roletable.Read(t, app, "node1@lxw") {
		for _, role := range roletable.Who {
			with := slices.Clone(c.Args)
			if role != "cookie" {
				with = append(with, "--cookie-file", w.File("none"))
				if with[0] != "cookie" || with[1] != "creds" {
					with = append(with, "--creds", role)
				}
			}
			_, errOut, code := w.run(with...)
			refused := code == 4 || strings.Contains(errOut, "cookie file")
			if c.May[role] == refused {
				t.Errorf("%s: regent %s ended with %d, the table says %t:\n%s", role, strings.Join(with, " "), code, c.May[role], errOut)
			}
		}
	}
	if _, errOut, code := w.run("start", app, "--type", "permanent", "--cookie-file", w.File("none"), "--creds", "operator"); code != 4 {
		t.Errorf("an operator has made an app permanent: exit code %d, %s", code, errOut)
	}
}

// The server itself must enforce roles, whatever client is used. A user must
// also be unable to use a reply subject to reach a subject that is forbidden to
// the role.
func TestRolesAreEnforced(t *testing.T) {
	t.Parallel()
	w, s := withRoles(t, rig.JetStream)
	w.must("cookie", "creds", "--dir", "nodes", "--server", s.URL(""))
	for _, r := range access.Roles {
		letIn(s, w.makeLogin(s, string(r), string(r)))
	}
	node := natstest.Connect(t, s.URL(""), nkeyIn(t, w.File("nodes/nkey")))
	heard, err := node.SubscribeSync(">")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range access.Roles {
		nc := natstest.Connect(t, s.URL(""), nkeyIn(t, w.File(string(r)+"/nkey")), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		key := nc.Opts.Nkey
		api := "regent.default.api.node1=40lxw."
		for _, v := range service.Verbs() {
			_, err := nc.Request(api+v+"."+key, []byte(`{"nonsense":1}`), 10*time.Second)
			if err != nil && !errors.Is(err, nats.ErrNoResponders) {
				t.Fatalf("%s: %v", v, err)
			}
			if may, want := err == nil, slices.Contains(r.Verbs(), v); may != want {
				t.Errorf("%s may %s: %t, want %t", r, v, may, want)
			}
		}
		for _, request := range []string{
			api + "status." + key, "regent.default.node.node1=40lxw.ping", "$SRV.INFO.regent",
			"$JS.regent.API.STREAM.INFO.KV_regent_default", "$JS.regent.API.STREAM.INFO.regent_default_events", "$JS.regent.API.DIRECT.GET.regent_default_events",
		} {
			for _, target := range []string{"$KV.regent_default.mallory", "regent.default.node.node1=40lxw.mallory", api + "login", api + "cookie"} {
				if err := nc.PublishMsg(&nats.Msg{Subject: request, Reply: target, Data: []byte(`{"seq":1}`)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, err := nc.Request(api+"status."+key, nil, 10*time.Second); err != nil { // this reply proves that all earlier requests were handled
			t.Fatal(err)
		}
	}
	if err := node.Publish("last", nil); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := heard.NextMsg(10 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
		if m.Subject == "last" {
			break
		}
		if strings.HasSuffix(m.Subject, ".mallory") || strings.HasSuffix(m.Subject, ".login") || strings.HasSuffix(m.Subject, ".cookie") {
			t.Errorf("somebody with a role sent into the nodes' account: %s %s", m.Subject, m.Data)
		}
	}
}

func nkeyIn(t *testing.T, file string) nats.Option {
	t.Helper()
	option, err := nats.NkeyOptionFromSeed(file)
	if err != nil {
		t.Fatal(err)
	}
	return option
}

// A login with a role works until it is revoked or expires. Then the nodes must
// refuse the login, although the server still has its key.
func TestLoginWorksUntilRevokedOrExpired(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	files := newTLSFiles(t, t.TempDir())
	for name, c := range map[string]struct {
		server string
		flags  []string
	}{
		"usual names": {rig.JetStream, nil},
		"a domain":    {strings.Replace(rig.JetStream, "{", "{ domain: hub,", 1), []string{"--js-domain", "hub"}},
		"TLS":         {rig.JetStream + fmt.Sprintf("tls { cert_file: %q, key_file: %q }\n", files.cert, files.key), []string{"--tlsca", files.ca}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, s := withRoles(t, c.server, c.flags...)
			said := w.makeLogin(s, "operator", "alice", c.flags...)
			if _, errOut, code := w.run("status", "--creds", "alice"); code != 4 || !strings.Contains(errOut, "don't have the key of alice") {
				t.Errorf("before the server knows the key: exit %d\n%s", code, errOut)
			}
			key := letIn(s, said)
			w.must("status", "--creds", "alice")
			w.must("doctor", "--creds", "alice")
			letIn(s, w.must(append([]string{"cookie", "creds", "--role", "viewer", "--name", "victor", "--context", "victor", "--server", s.URL("")}, c.flags...)...))
			w.must("events", "--context", "victor")
			if _, errOut, code := w.run("stop", app, "--all", "--context", "victor"); code != 4 || !strings.Contains(errOut, "victor has the role viewer") {
				t.Errorf("a viewer stops an app: exit %d\n%s", code, errOut)
			}
			w.must("stop", app, "--all", "--creds", "alice")
			w.waitEvents(`stop everywhere, by alice \(operator\) from alone`, "--creds", "alice")
			letIn(s, w.makeLogin(s, "operator", "bob", append(c.flags, "--expires", "1s")...))

			if out := w.must(append([]string{"cookie", "revoke", "alice"}, c.flags...)...); !strings.HasSuffix(out, "Then run: nats-server --signal reload\n  "+key+"\n") {
				t.Errorf("revoke says\n%s", out)
			}
			for who, why := range map[string]string{"alice": "this login was revoked", "bob": "this login has expired"} {
				wait.For(t, who+" is refused", func() bool { _, _, code := w.run("status", "--creds", who); return code == 4 })
				for _, command := range [][]string{{"status"}, {"start", app, "--on", "node1@lxw"}} {
					if _, errOut, code := w.run(append(command, "--creds", who)...); code != 4 || !strings.Contains(errOut, why) || !strings.Contains(errOut, "hint: ") {
						t.Errorf("%s as %s: exit %d\n%s", command[0], who, code, errOut)
					}
				}
			}
			if all := w.starts(); len(all) != 1 {
				t.Errorf("starts of the app: %v", all)
			}
		})
	}
}

// TestDoctorChecksTheAccountOfApps: doctor reports whether an app can reach the account of the
// nodes.
func TestDoctorChecksTheAccountOfApps(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1")
	stanza := w.must("cookie", "creds", "--stanza")
	const ours = "{ stream: { account: REGENT_default/viewer" // an import of the nodes' account
	s := rig.StartServer(t, rig.JetStream+strings.NewReplacer(
		"accounts {\n", `accounts {
  GOOD { users: [ { user: good, password: p } ] }
  STOP { users: [ { user: stop, password: p } ], imports: [ { service: { account: REGENT_default, subject: "regent.default.api.*.stop" } } ] }
  LEAK { users: [ { user: leak, password: p } ], exports: [ { stream: "regent.default.>" } ] }
`,
		"    exports: [\n", "    exports: [\n      { service: \"regent.default.api.*.stop\" }\n",
		ours, `{ stream: { account: LEAK, subject: "regent.default.>" } }`+"\n"+ours,
		"    users: [\n      { nkey", "    users: [\n      { user: same, password: p }\n      { nkey").Replace(stanza))
	w.node("node1", "--server", s.URL(""), "--start", app)
	w.waitStart(1, []string{"node1"}, "normal")
	for user, want := range map[string]string{
		"":     "ok       accounts: the nodes are in REGENT_default. ",
		"good": "ok       accounts: the app is in GOOD and does not reach the nodes in REGENT_default\n",
		"same": "failed   accounts: the app reaches the account of the nodes: it can control the cluster\n",
		"stop": "failed   accounts: the app reaches the account of the nodes: it can control the cluster\n",
		"leak": "failed   accounts: the app reaches the account of the nodes: it can control the cluster\n",
	} {
		args := []string{"doctor", "--server", s.URL("")}
		if user != "" {
			w.context(user, `{"url":"`+s.URL(user+":p")+`"}`)
			args = append(args, "--app-context", user)
		}
		if out, _, _ := w.run(args...); !strings.Contains(out, want) {
			t.Errorf("the app %q: no %q in\n%s", user, want, out)
		}
	}
}

// A login for the nodes' embedded servers must never be sent to a server
// without TLS.
func TestLoginNeedsTLS(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1")
	v.configure("node1")
	v.boot(v.names)
	v.healthy("node1", 1, "node1")
	v.must("cookie", "creds", "--role", "viewer", "--name", "alice", "--dir", "alice")
	v.must("status", "--creds", "alice")
	plain := rig.StartServer(t, rig.JetStream)
	if _, errOut, code := v.run("status", "--creds", "alice", "--server", plain.URL("")); code != 4 || !strings.Contains(errOut, "this server does not use TLS") || !strings.Contains(errOut, v.tls("node1")) {
		t.Errorf("exit %d\n%s", code, errOut)
	}
}

// An operator's key must be refused if it was put into the nodes' account,
// because it would have all rights there.
func TestOperatorKeyInTheNodeAccountIsRefused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, s := withRoles(t, rig.JetStream)
	line := newUser.FindStringSubmatch(w.makeLogin(s, "operator", "alice"))[2]
	users := "  REGENT_default {\n    jetstream: enabled\n    users: [\n"
	s.Reload(users, users+line+"\n")
	if _, errOut, code := w.run("status", "--creds", "alice"); code != 4 || !strings.Contains(errOut, "the key of alice is in the account of the nodes") || !strings.Contains(errOut, "REGENT_default/operator") {
		t.Errorf("exit %d\n%s", code, errOut)
	}
}

func (w *world) creds(s *rig.Server) string {
	w.must("cookie", "creds", "--dir", "nodes", "--server", s.URL(""))
	return w.File("nodes/nkey")
}

// TestEachCommandIsRecorded: alice stops the app everywhere, twice a second. Somebody starts the
// app on node2, and her next command stops it again. The history must name alice for that stop. Two
// different commands of the same kind must both be recorded.
func TestEachCommandIsRecorded(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1", "node2")
	s := rig.StartServer(t, rig.JetStream+w.must("cookie", "creds", "--stanza"))
	w.node("node1", "--server", s.URL(""))
	w.node("node2", "--server", s.URL(""))
	w.waitUp(natstest.Connect(t, s.URL(""), nkeyIn(t, w.creds(s))), "node1")
	key := letIn(s, w.makeLogin(s, "admin", "alice"))
	nc := natstest.Connect(t, s.URL(""), nkeyIn(t, w.File("alice/nkey")))
	ask := func(verb, body string) {
		t.Helper()
		if m, err := nc.Request("regent.default.api.node1=40lxw."+verb+"."+key, []byte(body), 10*time.Second); err != nil || string(m.Data) != `{"schema":1}` {
			t.Fatalf("%s: %+v, %v", verb, m, err)
		}
	}
	ask("allow", `{"node":"node2@lxw"}`)
	ask("allow", `{"node":"evil@lxw"}`)
	w.must("permit", app, "false", "--on", "node1@lxw", "--server", s.URL(""))
	for i := range 12 {
		ask("stop", `{"app":"`+app+`","all":true}`)
		if i == 6 {
			w.must("start", app, "--on", "node2@lxw", "--server", s.URL(""))
		}
		time.Sleep(500 * time.Millisecond)
	}
	w.waitEvents(`(?s)app_started.*app_stopped`, "--server", s.URL(""))
	said := w.waitEvents(`(?s)app_started.*stop everywhere, by alice`, "--server", s.URL(""))
	if n := strings.Count(said, "@lxw, by alice"); n != 2 {
		t.Errorf("alice has allowed two nodes, the history has %d commands", n)
	}
}

// An admin opens as many connections as possible. A user with the cookie must
// still be able to run commands.
func TestAdminCannotUseUpAllConnections(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1")
	v.configure("node1")
	v.boot([]string{"node1"})
	v.healthy("node1", 1, "node1")
	v.must("cookie", "creds", "--role", "admin", "--name", "bob", "--dir", "bob", "--server", v.tls("node1"))
	file := func(name string) string { return v.File("bob/" + name) }
	for range 200 {
		nc, err := nats.Connect(v.tls("node1"), nats.UserCredentials(file("creds")), nats.RootCAs(file("ca")), nats.ClientCert(file("cert"), file("key")), nats.NoReconnect())
		if err != nil {
			t.Log(err)
			break
		}
		t.Cleanup(nc.Close)
	}
	begin := time.Now()
	if out, errOut, code := v.run("start", app, "--on", "node1@lxw", "--server", v.tls("node1")); code != 0 {
		t.Errorf("start by the cookie's holder ended with %d after %v:\n%s%s", code, time.Since(begin), out, errOut)
	}
}
