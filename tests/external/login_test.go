//go:build linux

package external

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
)

// If a server wants no credentials, the node sends none and logs a warning.
func TestServerWithoutLoginCausesWarning(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", s.URL(""))
	nc := natstest.Connect(t, s.URL(""))
	w.waitUp(nc, "node1")
	if !strings.Contains(n.Stderr(), "no credentials are sent") {
		t.Errorf("no warning about a server without credentials:\n%s", n.Stderr())
	}
	if out := w.must("doctor", "--server", s.URL("")); !strings.Contains(out, "warning  accounts: the nodes are in the account $G") {
		t.Errorf("doctor does not warn of it:\n%s", out)
	}
	w.startAppAndStopNode(n, "--server", s.URL(""))
}

// startAppAndStopNode starts the app with a command and stops the node.
func (w *world) startAppAndStopNode(n *rig.Process, login ...string) {
	w.T.Helper()
	name := w.names[0]
	w.must(append([]string{"start", app, "--on", name + "@lxw"}, login...)...)
	w.waitStart(1, []string{name}, "normal")
	// The cookie gives no rights on an external NATS. The app must not get the
	// credentials of the node.
	if told, err := os.ReadFile(w.File("nats.log")); err != nil || len(told) > 0 {
		w.T.Errorf("the app is told of NATS: %q, %v", told, err)
	}
	if code := n.Terminate(); code != 0 {
		w.T.Errorf("%s ended with %d after SIGTERM", name, code)
	}
}

// A password or token in the URL must appear nowhere else: not in the log, and not in the file by
// which other commands on this machine find the node.
func TestPasswordInURLDoesNotLeak(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream+`authorization { users: [ {user: alice, password: "s3cr3t-word"} ] }`)
	loginInURL(t, s, "alice:s3cr3t-word", "alice:wr0ng-word", "s3cr3t-word")
}

func TestTokenInURLDoesNotLeak(t *testing.T) {
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream+`authorization { token: "s3cr3t-t0ken" }`)
	loginInURL(t, s, "s3cr3t-t0ken", "wr0ng-t0ken", "s3cr3t-t0ken")
}

func loginInURL(t *testing.T, s *rig.Server, right, wrong, secret string) {
	w := newWorld(t, "", "node1")
	refused := newWorld(t, "", "node1")
	bad, none := refused.node("node1", "--server", s.URL(wrong)), newWorld(t, "", "node1").node("node1", "--server", s.URL(""))
	n := w.node("node1", "--server", s.URL(right))
	w.waitUp(natstest.Connect(t, s.URL(right)), "node1")
	if strings.Contains(n.Stderr(), "no credentials are sent") {
		t.Error("a warning about missing credentials in spite of those in the URL")
	}
	checkSecret(t, secret, w.Dir)
	w.startAppAndStopNode(n, "--server", s.URL(right))
	bad.Exits(4)
	none.Exits(4)
	checkSecret(t, strings.TrimPrefix(wrong, "alice:"), refused.Dir)
	if strings.Contains(none.Stderr(), "cookie file") {
		t.Errorf("refused credentials are explained by the cookie:\n%s", none.Stderr())
	}
	if _, errOut, code := w.run("status", "--server", s.URL(wrong)); code != 4 {
		t.Errorf("a client with the wrong login ended with %d:\n%s", code, errOut)
	}
}

// checkSecret fails the test if a file below dir has the secret.
func checkSecret(t *testing.T, secret, dir string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil // files may appear and disappear
		}
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), secret) {
			t.Errorf("the secret is in %s:\n%s", path, text)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// A server in operator mode needs a credentials file. It accepts the right one and refuses that of
// another operator.
func TestOperatorModeNeedsTheRightCredsFile(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	op := newOperator(t)
	s := rig.StartServer(t, rig.JetStream+op.conf)
	w := newWorld(t, "", "node1")
	right := w.Write("right.creds", string(op.creds))
	n := w.node("node1", "--server", s.URL(""), "--creds", right)

	foreign := newWorld(t, "", "node1")
	wrong := foreign.Write("wrong.creds", string(newOperator(t).creds))
	refused := foreign.node("node1", "--server", s.URL(""), "--creds", wrong)

	poor := newWorld(t, "", "node1")
	without := poor.node("node1", "--server", s.URL(""), "--creds", poor.Write("poor.creds", string(op.poor)))

	w.waitUp(natstest.Connect(t, s.URL(""), nats.UserCredentials(right)), "node1")
	w.startAppAndStopNode(n, "--server", s.URL(""), "--creds", right)
	refused.Exits(4)
	if _, errOut, code := w.run("status", "--server", s.URL(""), "--creds", wrong); code != 4 {
		t.Errorf("a client with wrong credentials ended with %d:\n%s", code, errOut)
	}
	without.Exits(1) // this account has no JetStream
	checkHint(t, without)
}

// Errors that can be found without a server are usage errors. The command ends at once.
func TestUsageErrorsNeedNoServer(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "", "node1")
	token, _, _ := strings.Cut(string(newOperator(t).creds), "-----BEGIN USER NKEY SEED-----")
	for name, flags := range map[string][]string{
		"missing credentials":  {"--server", "nats://127.0.0.1:1", "--creds", w.File("missing.creds")},
		"empty credentials":    {"--server", "nats://127.0.0.1:1", "--creds", w.Write("empty.creds", "")},
		"broken credentials":   {"--server", "nats://127.0.0.1:1", "--creds", w.Write("broken.creds", "-----BEGIN NATS USER JWT-----\nnonsense\n")},
		"token without key":    {"--server", "nats://127.0.0.1:1", "--creds", w.Write("half.creds", token)},
		"a directory":          {"--server", "nats://127.0.0.1:1", "--creds", w.Dir},
		"no host":              {"--server", "nats://"},
		"two logins":           {"--server", "nats://a:b@127.0.0.1:1,nats://c:d@127.0.0.1:2"},
		"two places":           {"--server", "nats://127.0.0.1:1", "--context", "prod"},
		"no such context":      {"--context", "prod"},
		"context of no URL":    {"--context", w.Write("nourl.json", `{"creds":""}`)},
		"context with a proxy": {"--context", w.Write("proxy.json", `{"url":"nats://127.0.0.1:1","socks_proxy":"socks://h"}`)},
		"context of nonsense":  {"--context", w.Write("nonsense.json", `nonsense`)},
		"creds for nobody":     {"--creds", w.Write("some.creds", "x")},
		"key of no user":       {"--server", "nats://127.0.0.1:1", "--nkey", w.Write("no.nk", "nonsense")},
		"TLS key alone":        {"--server", "nats://127.0.0.1:1", "--tlskey", w.Write("key.pem", "x")},
		"no CA":                {"--server", "nats://127.0.0.1:1", "--tlsca", w.Write("ca.pem", "x")},
		"other cookie missing": {"--server", "nats://127.0.0.1:1", "--also-cookie-file", w.File("none")},
		"short lease":          {"--server", "nats://127.0.0.1:1", "--config", w.Write("short.yaml", "lease: 2s\n")},
	} {
		t.Run(name, func(t *testing.T) {
			flags := append([]string{"node", "--sname", "node1@lxw", "--config", w.File("cluster.yaml")}, flags...)
			out, errOut, code := w.run(flags...)
			if code != 2 || !strings.HasPrefix(errOut, "regent: ") {
				t.Errorf("exit %d, want 2:\n%s%s", code, out, errOut)
			}
		})
	}
}

// A server without JetStream may still be starting. After ten seconds the node gives up.
func TestNodeGivesUpWithoutJetStream(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, "")
	n := newWorld(t, "", "node1").node("node1", "--server", s.URL(""))
	n.Exits(1)
	checkHint(t, n)
}

func checkHint(t *testing.T, n *rig.Process) {
	t.Helper()
	if said := n.Stderr(); !strings.Contains(said, "\nhint: ") || !strings.Contains(said, "JetStream") {
		t.Errorf("no hint about JetStream:\n%s", said)
	}
}

// If a server is down, a node waits for it and says so. A command gives up.
func TestNodeWaitsForUnreachableServer(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.NewServer(t, "late", rig.JetStream)
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", s.URL(""))
	begin := time.Now()
	_, errOut, code := w.run("status", "--server", s.URL(""))
	if took := time.Since(begin); code != 5 || took < 9*time.Second {
		t.Errorf("a command without a server ended with %d after %v:\n%s", code, took, errOut)
	}
	if n.Ended() {
		t.Fatalf("the node did not wait: exit %d\n%s", n.Wait(), n.Stderr())
	}
	if !strings.Contains(n.Stderr(), fmt.Sprint(s.Port)) {
		t.Errorf("the node does not say what it waits for:\n%s", n.Stderr())
	}
	s.Boot()
	rig.AwaitHealthy(s)
	w.waitUp(natstest.Connect(t, s.URL("")), "node1")
	w.startAppAndStopNode(n, "--server", s.URL(""))
}
