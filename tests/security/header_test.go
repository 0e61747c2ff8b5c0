//go:build linux

package security

import (
	"bufio"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// rawClient speaks the NATS protocol itself, because the client library refuses to send malformed
// headers.
type rawClient struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// greet reads the server's greeting, and returns the CONNECT line for logging
// in.
func greet(t *testing.T, url string, a *cred.Authority, g cred.Grant) (_ net.Conn, connect string, _ *tls.Config) {
	t.Helper()
	login, err := a.NewLogin(g)
	rig.Check(t, err)
	_, addr, _ := strings.Cut(url, "://")
	plain, err := net.Dial("tcp", addr)
	rig.Check(t, err)
	t.Cleanup(func() { _ = plain.Close() })
	greeting, err := bufio.NewReader(plain).ReadString('\n')
	var info struct{ Nonce string }
	rig.Check(t, err, json.Unmarshal([]byte(strings.TrimPrefix(greeting, "INFO")), &info))
	token, tokenErr := login.Token()
	signature, err := login.Sign([]byte(info.Nonce))
	rig.Check(t, tokenErr, err)
	return plain, fmt.Sprintf("CONNECT {\"verbose\":false,\"headers\":true,\"jwt\":%q,\"sig\":%q}\r\n", token, base64.RawURLEncoding.EncodeToString(signature)), login.TLS()
}

func dialRaw(t *testing.T, url string, a *cred.Authority, g cred.Grant) rawClient {
	t.Helper()
	plain, connect, config := greet(t, url, a, g)
	conn := tls.Client(plain, config)
	_, err := io.WriteString(conn, connect+"SUB _INBOX.raw 1\r\n")
	rig.Check(t, err)
	return rawClient{t, conn, bufio.NewReader(conn)}
}

const honestHeaders = "NATS/1.0\r\nA: b\r\n\r\n"

func (c rawClient) send(subject, reply, headers string) {
	c.t.Helper()
	_, err := fmt.Fprintf(c.conn, "HPUB %s %s %d %[3]d\r\n%s\r\n", subject, reply, len(headers), headers)
	rig.Check(c.t, err)
}

// answers returns what the server sends within a second.
func (c rawClient) answers() string {
	rig.Check(c.t, c.conn.SetReadDeadline(time.Now().Add(time.Second)))
	text, _ := io.ReadAll(c.in) // reads until the deadline
	_, err := io.WriteString(c.conn, "PONG\r\n")
	rig.Check(c.t, err)
	return string(text)
}

// expectRefusal waits until the server closes the connection.
func (c rawClient) expectRefusal() {
	c.t.Helper()
	rig.Check(c.t, c.conn.SetReadDeadline(time.Now().Add(wait.Patience)))
	if said, _ := io.ReadAll(c.in); !strings.Contains(string(said), "-ERR 'regent: ") || strings.Contains(string(said), "MSG ") {
		c.t.Errorf("the server has not refused the message: %s", said)
	}
}

// An app requests a NATS message trace. Its headers try to make nats-server
// treat the message as coming from the cluster's account.
func TestAppCanNotForgeItsAccount(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	app := dialRaw(t, c.nodes[0].Unstable().URL(), c.authority, cred.Grant{Name: "evil", App: "evil"})
	forged := "NATS/1.0\r\nNats-Trace-Dest: x\r\nNats-Trace-Dest: Nats-Request-InfoNats-Request-Info\r\n" +
		`Nats-Request-Info: {"acc":"` + c.authority.Identity().Cluster + "\"}\r\nNats-Trace-Dest: y\r\n"
	app.send("$JS.API.STREAM.NAMES", "_INBOX.raw", forged)
	app.expectRefusal()
}

// TestAppCanNotSplitASubject: an app puts a carriage return into a subject. Without a check, the
// app's server would accept the subject. The next server would split it and send its answer to the
// second part, in the system account.
func TestAppCanNotSplitASubject(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	purge := "$JS.API.STREAM.NAMES\r$JS.API.ACCOUNT.PURGE." + c.authority.Identity().Cluster
	for _, n := range c.nodes {
		for _, message := range [][2]string{{purge, ""}, {"$JS.API.INFO", purge}, {"s.a\rb", ""}, {"$JS.API.CONSUMER.MSG.NEXT.s.c", "$JS.API.STREAM.NAMES"}} {
			app := dialRaw(t, n.Unstable().URL(), c.authority, cred.Grant{Name: "evil", App: "evil"})
			app.send(message[0], message[1], honestHeaders)
			app.expectRefusal()
		}
	}
	answer, err := c.asNode(t, c.nodes[0].Unstable().URL()).Request("$JS.API.STREAM.NAMES", nil, wait.Patience)
	if err != nil || !strings.Contains(string(answer.Data), "KV_regent_default") {
		t.Errorf("the records are gone: %v, %v", answer, err)
	}
}

// TestClientPortNeedsTLS: a valid login is not enough without a certificate.
func TestClientPortNeedsTLS(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	conn, connect, _ := greet(t, c.nodes[0].Unstable().URL(), c.authority, cred.Grant{Name: "web", App: "web"})
	_, err := io.WriteString(conn, connect+"PING\r\n")
	rig.Check(t, err, conn.SetDeadline(time.Now().Add(wait.Patience)))
	if said, _ := io.ReadAll(conn); strings.Contains(string(said), "PONG") {
		t.Errorf("the server answers in plain text: %s", said)
	}
}

func TestViewerDoesNotFillTheLog(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	n := newTarget(t, "{command: [sleep, 1000]}")
	n.start()
	n.records()
	cookie, err := testCookie()
	rig.Check(t, err)
	authority, err := cred.Derive(cookie, "default")
	rig.Check(t, err)
	mallory := cred.Grant{Name: "mallory", Role: access.Viewer}
	for range 250 {
		viewer := dialRaw(t, n.url, authority, mallory)
		viewer.send("$SRV.INFO.regent", "", "X\r\n\r\n")
		viewer.expectRefusal()
	}
	viewer := dialRaw(t, n.url, authority, mallory)
	for range 2000 {
		viewer.send("$SRV.INFO.regent", "", honestHeaders) // without a subject for the reply
	}
	wait.For(t, "an answer to the honest request", func() bool {
		viewer.send("$SRV.INFO.regent", "_INBOX.raw", honestHeaders)
		return strings.Contains(viewer.answers(), "endpoints")
	})
	if lines := strings.Count(n.said(), "\n"); lines > 200 {
		t.Errorf("the log has %d lines", lines)
	}
}
