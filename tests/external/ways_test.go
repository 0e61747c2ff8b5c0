//go:build linux

package external

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// way is one way to reach a NATS server. In its texts, expand replaces the words in capitals.
type way struct {
	name    string
	conf    string // of the server
	context string // of the nats CLI, with the name c
	flags   string
}

const (
	cookieKey = "STANZA"
	password  = `authorization { users: [{user: alice, password: s3cr3t}] }` + "\n"
	ownInbox  = `authorization { users: [{user: alice, password: s3cr3t, permissions: {subscribe: {deny: "_INBOX.>"}}}] }` + "\n"
	tlsFirst  = "tls { cert_file: CERT, key_file: KEY, handshake_first: true }\n"
	ws        = "websocket { listen: WEBSOCKET, no_tls: true }\n"
	wss       = "websocket { listen: WEBSOCKET, tls { cert_file: CERT, key_file: KEY } }\n"
	alice     = `"user":"alice", "password":"s3cr3t"`
)

var ways = []way{
	{"ws with the cookie", ws + cookieKey, "", "--server ws://WEBSOCKET"},
	{"wss with the cookie and a public CA", wss + cookieKey, "", "--server wss://WEBSOCKET"},
	{"wss without a login", wss, `{"url":"wss://WEBSOCKET"}`, "--context c"},
	{"tls_first in a context with a public CA", tlsFirst + cookieKey, `{"url":"nats://ADDR", "tls_first":true}`, "--context c"},
	{"tlsfirst as a flag", tlsFirst + password, "", "--server nats://alice:s3cr3t@ADDR --tlsfirst"},
	{"a context with only a URL", cookieKey, `{"url":"nats://ADDR"}`, "--context c"},
	{"server replaces only the URL", ownInbox, `{"url":"nats://DEAD", "inbox_prefix":"_in", ` + alice + `}`, "--context c --server ADDR"},
	{"a login in server replaces that of the context", password, `{"token":"wrong", "nsc":"o/a/u"}`, "--context c --server nats://alice:s3cr3t@ADDR"},
	{"inbox-prefix as a flag", ownInbox, `{"url":"nats://ADDR", "inbox_prefix":"_INBOX", ` + alice + `}`, "--context c --inbox-prefix _in"},
	{"creds beside a token in a context file", "OPERATOR", `{"url":"nats://ADDR", "creds":"file://CREDS", "token":"t", "user_jwt":"unused"}`, "--context c.json"},
	{"a proxy", password, `{"url":"nats://only-the-proxy-knows.invalid:1", "socks_proxy":"socks5://PROXY", ` + alice + `}`, "--context c"},
}

// setUp starts the server in this process. The test's CA counts as a public one.
func (way way) setUp(t *testing.T) (w *world, flags []string) {
	w = newWorld(t, "", "node1")
	files, addrs, op := newTLSFiles(t, w.Dir), port.Addrs(t, 3), newOperator(t)
	w.Env = append(w.Env, "SSL_CERT_FILE="+files.ca)
	stanza := ""
	if strings.Contains(way.conf, cookieKey) {
		stanza = w.must("cookie", "creds", "--stanza")
	}
	expand := strings.NewReplacer("ADDR", addrs[0], "WEBSOCKET", addrs[1], "DEAD", addrs[2], "PROXY", socksTo(t, addrs[0]),
		"CERT", fmt.Sprintf("%q", files.cert), "KEY", fmt.Sprintf("%q", files.key), "CREDS", w.Write("user.creds", string(op.creds)),
		"OPERATOR", op.conf, cookieKey, stanza).Replace
	o, err := server.ProcessConfigFile(w.Write("nats.conf", expand("listen: ADDR\n"+rig.JetStream+way.conf)))
	rig.Check(t, err)
	natstest.Start(t, o)
	if way.context != "" {
		w.context("c", expand(way.context))
		w.Write("c.json", expand(way.context))
	}
	return w, strings.Fields(expand(way.flags))
}

// socksTo returns the address of a SOCKS5 proxy that takes every host name for the given address.
func socksTo(t *testing.T, addr string) string {
	return port.Serve(t, func(conn net.Conn) {
		var hello [3]byte
		var request struct{ Version, Command, Reserved, Kind, NameLength byte }
		_, _ = io.ReadFull(conn, hello[:])
		_, _ = conn.Write([]byte{5, 0})
		_ = binary.Read(conn, binary.BigEndian, &request)
		_, _ = io.CopyN(io.Discard, conn, int64(request.NameLength)+2)
		to, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		_, _ = conn.Write([]byte{5, 0, 0, 1, 0, 0, 0, 0, 0, 0})
		go func() { _, _ = io.Copy(to, conn); _ = to.Close() }()
		_, _ = io.Copy(conn, to)
	})
}

func TestNodeRunAndCommandsConnectAlike(t *testing.T) {
	t.Parallel()
	for _, way := range ways {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			w, flags := way.setUp(t)
			n := w.node("node1", flags...)
			wait.Seeing(t, "status shows the node", func() (string, bool) {
				out, errOut, code := w.run(append([]string{"status"}, flags...)...)
				if n.Ended() || code == 2 || code == 4 {
					t.Fatalf("status: exit %d\n%s\nnode:\n%s", code, errOut, n.Stderr())
				}
				return out + errOut, code == 0 && strings.Contains(out, "node1@lxw")
			})
			if out := w.Must(append(append([]string{"run", "job", "--once", "--lease", "3s"}, flags...), "--", "echo", "it runs")...); out != "it runs\n" {
				t.Errorf("regent run has printed %q", out)
			}
			if code := n.Terminate(); code != 0 || strings.Contains(n.Stderr(), "s3cr3t") {
				t.Errorf("the node has ended with %d:\n%s", code, n.Stderr())
			}
		})
	}
}

func TestNodeRunAndCommandsRefuseAlike(t *testing.T) {
	t.Parallel()
	w, url := newWorld(t, "", "node1"), "nats://"+port.Addrs(t, 1)[0]
	for settings, want := range map[string]string{
		`"nsc":"operator/account/user"`:          "add --creds FILE",
		`"user_jwt":"s3cr3t"`:                    "add --creds FILE",
		`"creds":"data:;base64,s3cr3t"`:          "add --creds FILE",
		`"user":"u", "password":"env://SECRET"`:  "add --creds FILE",
		`"windows_cert_store":"user"`:            "Add --tlscert FILE",
		`"socks_proxy":"http://u:s3cr3t@h.test"`: "expected socks5://",
		`"inbox_prefix":"in.>"`:                  "invalid inbox prefix",
		`"inbox_prefix":"in."`:                   "invalid inbox prefix",
	} {
		w.context("c", fmt.Sprintf(`{"url":%q, %s}`, url, settings))
		for command, code := range map[string]int{"node --sname node1@lxw --context c": 2, "status --context c": 2, "run job --context c -- true": 125} {
			if r := w.Run(strings.Fields(command)...); r.Code != code || !strings.Contains(r.ErrOut, want) || strings.Contains(r.ErrOut, "s3cr3t") {
				t.Errorf("%s with %s: exit %d\n%s", command, settings, r.Code, r.ErrOut)
			}
		}
	}
}

func TestServerWithHandshakeFirstGetsItsFlagNamed(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, flags := way{conf: tlsFirst + cookieKey, flags: "--server ADDR"}.setUp(t)
	for _, p := range []*rig.Process{
		w.node("node1", flags...), w.Begin(append([]string{"status"}, flags...)...), w.Begin("run", "job", flags[0], flags[1], "--", "true"),
	} {
		p.Says("add --tlsfirst")
	}
	w.must("cookie", "creds", "--context", "made", "--tlsfirst", flags[0], flags[1])
	w.Must("run", "job", "--once", "--lease", "3s", "--context", "made", "--", "true")
}

// The voters' servers are found behind a context too. They allow only the usual inbox prefix.
func TestContextWithoutLoginReachesVoters(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "", "node1")
	clients := w.Configure("cluster.yaml", strings.Replace(w.config, "hosts: {lxw: 127.0.0.1}\n", "", 1), "node1@lxw")
	w.node("node1")
	w.context("c", fmt.Sprintf(`{"url":%q, "inbox_prefix":"_in"}`, clients["node1@lxw"]))
	w.waitSessions(w.names, "--context", "c")
	w.Must("run", "job", "--once", "--lease", "3s", "--context", "c", "--", "true")
}

func TestNodeLogsTheFlawOfItsCookieAndTheHintsOfWarnings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "sync: {optional: [node2@lxw]}\n", "node1", "node2")
	w.Write("cookie", `"`+rig.HostCookie+`"`)
	n := w.node("node1", "--insecure-cookie", "--server", port.Addrs(t, 1)[0])
	n.Says("the cookie has quotes around it")
	n.Says("the list has no effect", `hint="give a timeout, or infinity"`)
}
