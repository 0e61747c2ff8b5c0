//go:build linux

package security

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
)

const evil, subjects = node.Name("evil@x"), bus.Cluster("default")

// wire carries the messages of a fake node.
type wire struct {
	nc *nats.Conn
	to string // subject to which the fake node publishes
}

func (w wire) Send(_ node.Name, frame []byte) error   { return w.nc.Publish(w.to, frame) }
func (w wire) Absent(context.Context, node.Name) bool { return false }
func (w wire) MaxFrame() int                          { return int(w.nc.MaxPayload()) }

type execResult struct{ Output string }

// pose creates a fake node and asks the real node to run a command.
func (w wire) pose(t *testing.T, from string, command ...string) (execResult, error) {
	t.Helper()
	s, err := proc.New(proc.Options{Node: evil, RunID: proc.RunID(uuid.NewString()), Hidden: true, Transport: w})
	rig.Check(t, err)
	_, err = w.nc.Subscribe(from, func(m *nats.Msg) { s.Receive(m.Data) })
	rig.Check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); s.Run(ctx) }()
	defer func() { stop(); <-done }()
	return proc.Apply[execResult](ctx, s, nodeName, "exec", command)
}

// tunnel makes a stream that republishes messages to the subject of the real node. The servers
// carry the messages, so the login needs no permission for the subjects of nodes.
func tunnel(t *testing.T, nc *nats.Conn) wire {
	t.Helper()
	a := attacker{t, nc}
	a.ask("STREAM.CREATE.pose", object{
		"name": "pose", "storage": "file", "retention": "limits", "num_replicas": 1,
		"subjects":  []string{"pose.out", subjects.Messages(evil)},
		"republish": object{"src": "pose.out", "dest": subjects.Messages(nodeName)},
	})
	a.consumer("pose", object{"deliver_subject": "pose.in", "filter_subject": subjects.Messages(evil), "ack_policy": "none"})
	return wire{nc, "pose.out"}
}

// With allow_exec, a node runs commands for other nodes. An app that pretends
// to be a node must not be able to run commands.
func TestAppCanNotPoseAsNode(t *testing.T) {
	t.Parallel()
	n := newTarget(t, "{command: [sleep, 1000]}")
	config, err := os.OpenFile(filepath.Join(n.dir, "node.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	rig.Check(t, err)
	_, err = config.WriteString("allow_exec: true\n")
	rig.Check(t, err, config.Close())
	n.start()
	n.records()
	if r, err := (wire{n.conn, subjects.Messages(nodeName)}).pose(t, subjects.Messages(evil), "echo", "hello"); err != nil || r.Output != "hello\n" {
		t.Fatalf("somebody with the cookie: %+v, %v", r, err)
	}
	n.find("program=echo")

	cookie, err := testCookie()
	rig.Check(t, err)
	authority, err := cred.Derive(cookie, "default")
	rig.Check(t, err)
	login, err := authority.NewLogin(cred.Grant{Name: "web", App: "web"})
	rig.Check(t, err)
	app := connect(t, n.url, nats.UserJWT(login.Token, login.Sign), nats.Secure(login.TLS()))
	own := listen(t, app)
	file := filepath.Join(t.TempDir(), "file")
	if r, err := tunnel(t, app).pose(t, "pose.in", "touch", file); err == nil {
		t.Errorf("an app ran a command: %+v", r)
	}
	own.wait(t, subjects.Messages(nodeName)) // the message has arrived in the app's own account
	if _, err := os.Stat(file); err == nil || strings.Contains(n.said(), "program=touch") {
		t.Errorf("the node ran the command of an app: %v", err)
	}
}

// A stream may still exist after the cookie of its creator was replaced.
// So nodes must not accept messages or commands from a stream.
func TestNodesRefuseMessagesFromStreams(t *testing.T) {
	t.Parallel()
	n := newTarget(t, "{command: [sleep, 1000]}")
	config, err := os.OpenFile(filepath.Join(n.dir, "node.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	rig.Check(t, err)
	_, err = config.WriteString("allow_exec: true\n")
	rig.Check(t, err, config.Close())
	n.start()
	store := n.records()

	file := filepath.Join(t.TempDir(), "file")
	if r, err := tunnel(t, n.conn).pose(t, "pose.in", "touch", file); err == nil {
		t.Errorf("a stream ran a command: %+v", r)
	}
	api := subjects.API(nodeName, "stop")
	heard, err := n.conn.SubscribeSync(api)
	rig.Check(t, err)
	a := attacker{t, n.conn}
	a.ask("STREAM.CREATE.late", object{
		"name": "late", "storage": "file", "retention": "limits", "num_replicas": 1,
		"subjects": []string{"late"}, "republish": object{"src": "late", "dest": api},
	})
	a.consumer("late", object{"deliver_subject": api, "ack_policy": "none"})
	for _, header := range []nats.Header{nil, {"A": {"\r\n\r\nB"}}} {
		rig.Check(t, n.conn.PublishMsg(&nats.Msg{Subject: "late", Header: header, Data: []byte(`{"app":"web","all":true}`)}))
	}
	for range 4 {
		_, err := heard.NextMsg(20 * time.Second)
		rig.Check(t, err)
	}
	if _, err := n.conn.Request(subjects.API(nodeName, "status"), nil, 20*time.Second); err != nil || !webRuns(t, store) {
		t.Errorf("a stream has stopped the app, or: %v", err)
	}
	if _, err := n.conn.Request(api, []byte(`{"app":"web","all":true}`), 20*time.Second); err != nil || webRuns(t, store) {
		t.Errorf("somebody with the cookie has not stopped the app: %v", err)
	}
}
