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
)

// rawClient speaks the NATS protocol itself, because the client library refuses to send malformed
// headers.
type rawClient struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dialRaw(t *testing.T, url string, a *cred.Authority, g cred.Grant) rawClient {
	t.Helper()
	login, err := a.NewLogin(g)
	must(t, err)
	_, addr, _ := strings.Cut(url, "://")
	plain, err := net.Dial("tcp", addr)
	must(t, err)
	t.Cleanup(func() { _ = plain.Close() })
	greeting, err := bufio.NewReader(plain).ReadString('\n')
	var info struct{ Nonce string }
	must(t, err, json.Unmarshal([]byte(strings.TrimPrefix(greeting, "INFO")), &info))
	token, tokenErr := login.Token()
	signature, err := login.Sign([]byte(info.Nonce))
	must(t, tokenErr, err)
	conn := tls.Client(plain, login.TLS())
	_, err = fmt.Fprintf(conn, "CONNECT {\"verbose\":false,\"headers\":true,\"jwt\":%q,\"sig\":%q}\r\nSUB _INBOX.raw 1\r\n", token, base64.RawURLEncoding.EncodeToString(signature))
	must(t, err)
	return rawClient{t, conn, bufio.NewReader(conn)}
}

const honestHeaders = "NATS/1.0\r\nA: b\r\n\r\n"

func (c rawClient) send(subject, reply, headers string) {
	c.t.Helper()
	_, err := fmt.Fprintf(c.conn, "HPUB %s %s %d %[3]d\r\n%s\r\n", subject, reply, len(headers), headers)
	must(c.t, err)
}

// answers returns what the server sends within a second.
func (c rawClient) answers() string {
	must(c.t, c.conn.SetReadDeadline(time.Now().Add(time.Second)))
	text, _ := io.ReadAll(c.in) // ends with the deadline
	_, err := io.WriteString(c.conn, "PONG\r\n")
	must(c.t, err)
	return string(text)
}

// TestAppCanNotForgeItsAccount: an app asks for a trace, with headers that make nats-server replace
// the sender's account by the cluster's.
func TestAppCanNotForgeItsAccount(t *testing.T) {
	c := startCluster(t)
	app := dialRaw(t, c.nodes[0].URL(), c.authority, cred.Grant{Name: "evil", App: "evil"})
	forged := "NATS/1.0\r\nNats-Trace-Dest: x\r\nNats-Trace-Dest: Nats-Request-InfoNats-Request-Info\r\n" +
		`Nats-Request-Info: {"acc":"` + c.authority.Identity().Cluster + "\"}\r\nNats-Trace-Dest: y\r\n"
	eventually(t, "an answer to the honest request", func() bool {
		app.send("$JS.API.STREAM.NAMES", "_INBOX.raw", forged)
		app.send("$JS.API.STREAM.NAMES", "_INBOX.raw", honestHeaders)
		said := app.answers()
		if strings.Contains(said, "KV_regent_default") {
			t.Fatalf("the app sees the streams of the cluster: %s", said)
		}
		return strings.Contains(said, `"total":0`)
	})
}

func TestViewerDoesNotFillTheLog(t *testing.T) {
	n := newTarget(t, "{command: [sleep, 1000]}")
	n.start()
	n.records()
	cookie, err := testCookie()
	must(t, err)
	authority, err := cred.Derive(cookie, "default")
	must(t, err)
	viewer := dialRaw(t, n.url, authority, cred.Grant{Name: "mallory", Role: access.Viewer})
	for range 2000 {
		viewer.send("$SRV.INFO.regent", "", "X\r\n\r\n")
	}
	eventually(t, "an answer to the honest request", func() bool {
		viewer.send("$SRV.INFO.regent", "_INBOX.raw", honestHeaders)
		return strings.Contains(viewer.answers(), "endpoints")
	})
	if lines := strings.Count(n.said(), "\n"); lines > 200 {
		t.Errorf("the log has %d lines", lines)
	}
}
