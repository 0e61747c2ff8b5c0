//go:build linux

package integration

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// cli runs the nats CLI with a context for the cluster.
type cli struct {
	*host
	nats, context string
	url           string // client URL of one node
}

// run returns the output of a command.
func (c *cli) run(args ...string) string {
	c.T.Helper()
	return c.output(c.nats, append([]string{"--context", c.context}, args...)...)
}

func (c *cli) output(path string, args ...string) string {
	c.T.Helper()
	var r rig.Result
	wait.Within(wait.Patience, func() bool {
		r = rig.Run(c.T, c.Command(path, args...))
		return r.Code == 0 || !natscli.CameTooEarly(r.ErrOut)
	})
	if r.Code != 0 {
		c.T.Fatalf("%s %s: exit code %d\n%s%s", filepath.Base(path), strings.Join(args, " "), r.Code, r.Out, r.ErrOut)
	}
	c.T.Logf("$ %s %s\n%s", filepath.Base(path), strings.Join(args, " "), r.Out) // sample output for docs/nats.md
	return r.Out
}

// shows repeats a command until its output matches all patterns. The nats CLI collects answers only for a moment.
func (c *cli) shows(args []string, patterns ...string) {
	c.T.Helper()
	wait.Seeing(c.T, fmt.Sprintf("nats %v shows %q", args, patterns), func() (string, bool) {
		out := c.run(args...)
		return out, !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(out) })
	})
}

func (c *cli) matches(what, out string, patterns []string) {
	c.T.Helper()
	for _, p := range patterns {
		if !regexp.MustCompile(p).MatchString(out) {
			c.T.Errorf("nats %s: no %q in\n%s", what, p, out)
		}
	}
}

// TestNATSCLI: the normal nats CLI shows the state of the cluster, with a context from "regent
// cookie creds".
func TestNATSCLI(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := &cli{host: newHost(t), nats: natscli.Path(t), context: "regent"}
	cluster := newCluster(t)
	cluster.Cookie = rig.Cookie(t, strings.TrimSpace(c.Read("cookie")))
	for _, name := range []string{"node1", "node2", "node3"} {
		cluster.Boot(name)
	}
	cluster.StartOn("myapp", "node1", "node2", "node3")
	n := cluster.Nodes["node1"].Node
	c.url = n.Unstable().URL()
	cluster.Ready("myapp")
	c.awaitEvent(strings.TrimPrefix(c.url, "tls://"), "app_started", "myapp")
	c.Until("the cluster is at rest", strings.TrimPrefix(c.url, "tls://"), rig.AtRest)
	c.creds(n.Unstable().URL(), "--context", "regent")
	c.creds(n.Unstable().URL(), "--context", "regent-sys", "--system")

	c.shows([]string{"kv", "ls"}, `regent_default .* regent cluster default: sessions \(node\.\*\) and ownership \(app\.\*\)`)
	c.shows([]string{"kv", "ls", "regent_default"}, `(?m)^app\.myapp$`, `(?m)^node\.node1=40lxw$`, `(?m)^config$`, `(?m)^identity$`)
	c.ownership()
	c.shows([]string{"kv", "get", "regent_default", "node.node1=40lxw", "--raw"}, `^\{"name":"node1@lxw","session":"[0-9a-f-]{36}","state":"live","since":"20`)
	c.shows([]string{"kv", "history", "regent_default", "app.myapp"}, `app\.myapp .* PUT .* \{"owner":"node1`)
	c.shows([]string{"stream", "ls"}, `regent_default_events .* regent cluster default: history of transitions`)
	c.shows([]string{"stream", "ls", "--all"}, `KV_regent_default `)
	c.events()
	c.shows([]string{"sub", "regent.default.hb.>", "--count", "1"}, `\{"v":1,"node":"node[123]@lxw",`)
	c.shows([]string{"sub", "regent.default.kv.>", "--count", "1"}, `\{"name":"node[123]@lxw","session":`)
	c.messages()
	c.shows([]string{"micro", "ls"}, `regent .* distributed applications: node node[123]@lxw`)
	c.shows([]string{"micro", "info", "regent"}, `node: node[123]@lxw`, `cluster: default`, `regent\.default\.api\.node[123]=40lxw\.status`)
	c.shows([]string{"micro", "stats", "regent"}, `(?i)status`)
	c.shows([]string{"micro", "ping", "regent"}, `regent`)
	c.shows([]string{"stream", "info", "KV_regent_default"}, `regent\.default\.kv\.>`, `Replicas: 3`)
	c.requests()

	c.looksInsideAsAPerson()

	c.context = "regent-sys"
	c.shows([]string{"server", "ls"}, `node1@lxw .* default `, `node2@lxw .* default `, `node3@lxw .* default `)
	c.shows([]string{"server", "report", "jetstream"}, `RAFT Meta Group Information`, `node1@lxw`, `node2@lxw`, `node3@lxw`)
	c.shows([]string{"server", "report", "connections"}, `node1@lxw`)
}

// looksInsideAsAPerson reads with logins that can't write, and that can be revoked.
func (c *cli) looksInsideAsAPerson() {
	c.T.Helper()
	refused := func(text string, args ...string) {
		c.T.Helper()
		wait.Seeing(c.T, fmt.Sprintf("nats %v fails with %q", args, text), func() (string, bool) {
			r := rig.Run(c.T, c.Command(c.nats, append([]string{"--context", c.context, "--timeout", "2s"}, args...)...))
			if r.Code == 0 {
				c.T.Fatalf("nats %v has worked: %s", args, r.Out)
			}
			return r.ErrOut, strings.Contains(r.ErrOut, text)
		})
	}
	for _, c.context = range []string{"admin", "viewer"} {
		c.creds(c.url, "--context", c.context, "--role", c.context, "--name", c.context)
		c.shows([]string{"kv", "ls"}, `regent_default `)
		c.shows([]string{"kv", "ls", "regent_default"}, `(?m)^app\.myapp$`, `(?m)^config$`)
		c.ownership()
		c.shows([]string{"kv", "history", "regent_default", "app.myapp"}, `app\.myapp .* PUT .* \{"owner":"node1`)
		c.viewsEvents()
		c.shows([]string{"sub", "regent.default.hb.>", "--count", "1"}, `\{"v":1,"node":"node[123]@lxw",`)
		c.shows([]string{"micro", "ls"}, `node node[123]@lxw`)
		c.shows([]string{"micro", "info", "regent"}, `node: node[123]@lxw`)
		c.output(c.Program, "status", "--context", c.context)
		refused("", "kv", "put", "regent_default", "app.myapp", "{}")
		if c.context == "admin" {
			c.shows([]string{"kv", "history", "regent_default", "config"}, `config .* PUT`)
		}
	}
	refused("role admin", "kv", "get", "regent_default", "config")
	refused("role admin", "kv", "history", "regent_default", "logins")
	c.output(c.Program, "cookie", "revoke", "viewer", "--server", c.url)
	refused("uthorization", "kv", "ls")
}

// messages watches the messages that a command sends to a process. It repeats
// the command until the nats CLI has received enough messages.
func (c *cli) messages() {
	c.T.Helper()
	p := rig.Start(c.T, c.Command(c.nats, "--context", c.context, "sub", "regent.default.node.*.msg", "--count", "20"))
	wait.For(c.T, "the nats CLI has seen enough", func() bool {
		c.output(c.Program, "send", "node1@lxw/inbox", "hello there", "--server", c.url)
		return p.Ended()
	})
	c.matches("sub", p.Stdout()+p.Stderr(), []string{
		`Received on "regent\.default\.node\.node1=40lxw\.msg"`, `Received on "regent\.default\.node\.cli-[0-9a-f]{8}=40lxw\.msg"`, `"hello there"`,
	})
}

// creds runs "regent cookie creds".
func (c *cli) creds(url string, args ...string) {
	c.T.Helper()
	c.output(c.Program, append([]string{"cookie", "creds", "--server", url}, args...)...)
}

// ownership checks that the owner is the first field of an app's record, where
// operators see it at once.
func (c *cli) ownership() {
	c.T.Helper()
	out := c.run("kv", "get", "regent_default", "app.myapp", "--raw")
	var rec struct {
		Owner, Session, Phase, Want string
		Epoch                       int
	}
	if err := json.Unmarshal([]byte(out), &rec); err != nil {
		c.T.Fatalf("%s: %v", out, err)
	}
	if rec.Owner != "node1@lxw" || rec.Epoch < 1 || rec.Session == "" || rec.Phase != "running" || rec.Want != "run" {
		c.T.Errorf("ownership record %+v", rec)
	}
	if !strings.HasPrefix(out, `{"owner":"node1@lxw","epoch":`) {
		c.T.Errorf("it does not begin with the owner: %s", out)
	}
}

// events reads the history, also with "stream view", which needs a terminal.
func (c *cli) events() {
	c.T.Helper()
	var out string
	wait.For(c.T, "nats sub --stream shows the start", func() bool { // on a busy machine, the two seconds may end before the first message
		out = c.run("sub", "--stream", "regent_default_events", "--last-per-subject", "--count", "5", "regent.default.event.*.myapp", "--wait", "2s")
		return strings.Contains(out, "app_started")
	})
	c.matches("sub --stream", out, startOfMyapp)
	c.viewsEvents()
}

var startOfMyapp = []string{`regent\.default\.event\.app_started\.myapp`, `"type":"app_started","app":"myapp","node":"node1@lxw"`}

func (c *cli) viewsEvents() {
	c.T.Helper()
	// A busy machine has more events about nodes than fit on a page, and the CLI would then wait for a key.
	if out := natscli.View(c.T, c.Command, c.nats+" --context "+c.context+" stream view regent_default_events 25 --subject 'regent.default.event.*.myapp'"); out != "" {
		c.matches("stream view", out, startOfMyapp)
	}
}

// requests calls the service of a node with plain NATS requests.
func (c *cli) requests() {
	c.T.Helper()
	var doc manager.ClusterStatus
	wait.For(c.T, "node2 shows a quorum and the owner", func() bool {
		out := c.run("req", "regent.default.api.node2=40lxw.status", "", "--raw")
		if err := json.Unmarshal([]byte(out), &doc); err != nil {
			c.T.Fatalf("%s: %v", out, err)
		}
		return doc.Quorum.OK && rig.RunsOn("myapp", "node1@lxw")(doc)
	})
	if doc.Node != "node2@lxw" || len(doc.Nodes) != 3 {
		c.T.Errorf("status of node2@lxw: %+v", doc)
	}
	c.shows([]string{"req", "regent.default.api.node1=40lxw.start", `{"app":"myapp"}`}, `"code":409,"error":"already started: myapp"`)
	c.shows([]string{"req", "regent.default.api.node1=40lxw.stop", `{"app":"nosuchapp"}`}, `"code":404,"error":"not loaded: unknown app nosuchapp"`)
}

// TestBackupAndRestoreOfAppData follows "How do I back up an app's streams?" in docs/nats.md.
func TestBackupAndRestoreOfAppData(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := &cli{host: newHost(t), nats: natscli.Path(t)}
	url := c.Configure("cluster.yaml", "distributed: [{app: web, nodes: [n1@lxw]}]\napps: {web: {command: [lone]}}", "n1@lxw")["n1@lxw"]
	c.Begin("node", "--sname", "n1@lxw", "--config", "cluster.yaml", "--start", "web")
	c.Until("web runs", url, rig.RunsOn("web", "n1@lxw"))
	c.creds("tls://"+url, "--app", "web", "--context", "web")
	c.creds("tls://"+url, "--app", "web", "--context", "data", "--backup")
	for _, line := range []string{
		"web kv add cart", "web kv put cart k apples", "web kv ls cart", "web object add files", "web object put files cluster.yaml",
		"web stream add s --subjects s --defaults", "web req s one", "web consumer add s c --pull --defaults", "web consumer next s c",
		"data account backup saved --force", "web kv del cart --force", "web object del files --force", "web stream rm s --force",
		"data account restore saved", "web object get files cluster.yaml --output copy.yaml",
	} {
		words := strings.Fields(line)
		c.context = words[0]
		c.run(words[1:]...)
	}
	c.shows([]string{"kv", "get", "cart", "k"}, "apples")
}
