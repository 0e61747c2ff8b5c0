//go:build linux

package external

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// The server adds a header that says who has sent a request. A malicious client
// can hide this header or add a false one. The history must still have the
// right name and no false address. A revoked login must stay refused.
func TestLoginCanNotForgeItsName(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, s := withRoles(t, rig.JetStream)
	key := letIn(s, w.makeLogin(s, "operator", "alice"))
	forged := `Nats-Request-Info: {"user":"x","name_tag":"cookie","host":"10.9.9.9"}`
	traced := "NATS/1.0\r\nNats-Trace-Dest: regent.default.node.x.ping\r\nNats-Trace-Dest: Nats-Request-InfoNats-Request-Info\r\n" + forged
	blocks := []string{
		"NATS/1.0\r\nX: a\r\n\r\n", // a normal header block
		"NATS/1.0\r\nX: a\n" + forged + "\r\n\r\n",
		"NATS/1.0\r\nX: a\n" + forged + "\n\n\r\n\r\n",
		"NATS/1.0\r\nX:a\n" + forged + "\n" + strings.Repeat("a:\n", 200) + "\n\r\n\r\n", // the headers end earlier than the client library expects
		"NATS/1.0\r\nX: hideYYYY",
		"NATS/1.0\r\nX: hid\r\n:ZZ",
		"NATS/1.0\n" + forged + "\r\n:ZZ",
		"NATS/1.0\n" + forged + "\n\nZZ",
		"NATS/1.0\r\nA: b\n" + forged + "\r\nX: \r\n",
		"NATS/1.0\r\nA: b\n" + forged + "\r\nX\r\n",
		traced + "\r\nNats-Trace-Dest: y\r\n",
		traced + "\n\r\nNats-Trace-Dest: y\r\n",
	}
	ask := func(block, subject string) string {
		value := strings.Repeat("x", len(block)-len("NATS/1.0\r\nX: \r\n\r\n")) // the block must have the announced length
		nc := natstest.Connect(t, s.URL(""), nkeyIn(t, w.File("alice/nkey")), nats.SetCustomDialer(forger{"NATS/1.0\r\nX: " + value + "\r\n\r\n", block}),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		time.Sleep(150 * time.Millisecond) // a node accepts ten commands a second from each login
		defer nc.Close()                   // the account has a low connection limit
		m, err := nc.RequestMsg(&nats.Msg{Subject: subject, Data: []byte(`{"app":"` + app + `","permitted":true}`), Header: nats.Header{"X": {value}}}, time.Second)
		if err != nil {
			return ""
		}
		return string(m.Data)
	}
	const permit = "regent.default.api.node1=40lxw.permit"
	answered := 0
	for _, block := range blocks {
		if ask(block, permit+"."+key) != "" {
			answered++
		}
		if said := ask(block, permit); said != "" {
			t.Errorf("%q: without the key in the subject: %s", block, said)
		}
	}
	if answered < 3 {
		t.Errorf("only %d of these requests arrive", answered)
	}
	wait.For(t, "the command is in the history", func() bool { return strings.Contains(w.must("events"), "permit true, by alice (operator)") })
	for line := range strings.Lines(w.must("events")) {
		if strings.Contains(line, "permit") && (!strings.Contains(line, "by alice (operator)") || strings.Contains(line, "10.9.9.9")) {
			t.Errorf("alice gave the command, and the history says %s", line)
		}
	}
	w.must("cookie", "revoke", "alice")
	for _, block := range blocks {
		if said := ask(block, permit+"."+key); said != "" && !strings.Contains(said, "revoked") {
			t.Errorf("%q: the answer to a revoked login is %s", block, said)
		}
	}
}

// forger replaces a text in the data that the client library sends. The library itself refuses to
// send such headers.
type forger [2]string

func (f forger) Dial(network, address string) (net.Conn, error) {
	c, err := net.Dial(network, address)
	return forging{c, f}, err
}

type forging struct {
	net.Conn
	replace forger
}

func (c forging) Write(p []byte) (int, error) {
	_, err := c.Conn.Write(bytes.ReplaceAll(p, []byte(c.replace[0]), []byte(c.replace[1])))
	return len(p), err
}
