//go:build linux

package external

import (
	"bufio"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// cli runs the nats CLI with the contexts from "regent cookie creds".
type cli struct {
	*world
	nats, url, context string
}

func newCLI(w *world, url string) *cli {
	w.T.Helper()
	c := &cli{world: w, nats: natscli.Path(w.T), url: url, context: "regent"}
	w.must("cookie", "creds", "--server", url, "--context", "regent")
	return c
}

// output returns the output of a command of the nats CLI.
func (c *cli) output(args ...string) string {
	c.T.Helper()
	var r rig.Result
	wait.Within(wait.Patience, func() bool {
		r = rig.Run(c.T, c.Command(c.nats, append([]string{"--context", c.context}, args...)...))
		return r.Code == 0 || !natscli.CameTooEarly(r.ErrOut)
	})
	if r.Code != 0 {
		c.T.Errorf("nats %s: %+v", strings.Join(args, " "), r)
	}
	return r.Out + r.ErrOut
}

// shows repeats a command until its output matches all patterns.
func (c *cli) shows(args []string, patterns ...string) {
	c.T.Helper()
	wait.Seeing(c.T, fmt.Sprintf("nats %v shows %q", args, patterns), func() (string, bool) {
		out := c.output(args...)
		return out, !slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(out) })
	})
}

// system runs the nats CLI's server commands with the system account's login.
func (c *cli) system() {
	c.T.Helper()
	c.must("cookie", "creds", "--server", c.url, "--context", "regent-sys", "--system")
	sys := &cli{world: c.world, nats: c.nats, url: c.url, context: "regent-sys"}
	sys.shows([]string{"server", "ls"}, `alone `)
	sys.shows([]string{"server", "report", "jetstream"}, `alone `)
}

// TestNATSCLI: the commands in docs/nats.md also work with an external NATS, with an ordinary
// user of that server.
func TestNATSCLI(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	w := newWorld(t, "", "node1")
	n := w.node("node1", "--server", s.URL(""))
	w.waitUp(natstest.Connect(t, s.URL("")), "node1")
	w.must("start", app, "--on", "node1@lxw", "--server", s.URL(""))
	w.context("regent", `{"description":"","url":"`+s.URL("")+`"}`)
	c := &cli{world: w, nats: natscli.Path(t), url: s.URL(""), context: "regent"}
	c.everything()
	if code := n.Terminate(); code != 0 {
		t.Errorf("node1 ended with %d after SIGTERM", code)
	}
}

// everything runs the commands of docs/nats.md for one node that runs the app.
func (c *cli) everything() {
	c.T.Helper()
	c.waitEvents("app_started", "--server", c.url)
	c.shows([]string{"kv", "ls"}, `regent_default .* regent cluster default: sessions \(node\.\*\) and ownership \(app\.\*\)`)
	c.shows([]string{"kv", "ls", "regent_default"}, `(?m)^app\.myapp$`, `(?m)^node\.node1=40lxw$`)
	c.shows([]string{"kv", "get", "regent_default", "app.myapp", "--raw"}, `^\{"owner":"node1@lxw","epoch":1,`)
	c.shows([]string{"kv", "history", "regent_default", "app.myapp"}, `app\.myapp .* PUT .* \{"owner":"node1`)
	c.shows([]string{"stream", "ls"}, `regent_default_events .* regent cluster default: history of transitions`)
	c.shows([]string{"stream", "info", "KV_regent_default"}, `regent\.default\.kv\.>`)
	wait.For(c.T, "nats sub --stream shows the start", func() bool { // on a busy machine, the two seconds may end before the first message
		out := c.output("sub", "--stream", "regent_default_events", "--last-per-subject", "--wait", "2s", "regent.default.event.*.myapp")
		return strings.Contains(out, `"type":"app_started","app":"myapp"`)
	})
	c.views()
	c.shows([]string{"sub", "regent.default.hb.>", "--count", "1"}, `\{"v":1,"node":"node1@lxw",`)
	c.messages()
	c.shows([]string{"micro", "ls"}, `regent .* distributed applications: node node1@lxw`)
	c.shows([]string{"micro", "info", "regent"}, `node: node1@lxw`, `regent\.(default|beside)\.api\.node1=40lxw\.status`)
	c.shows([]string{"micro", "stats", "regent"}, `(?i)status`)
	c.shows([]string{"micro", "ping", "regent"}, `regent`)
	c.shows([]string{"req", "regent.default.api.node1=40lxw.status", "", "--raw"}, `"schema":1,"cluster":"default","node":"node1@lxw"`, `"mode":"external"`)
	c.shows([]string{"req", "regent.default.api.node1=40lxw.start", `{"app":"myapp"}`}, `"code":409,"error":"already started: myapp"`)
	c.shows([]string{"req", "regent.default.api.node1=40lxw.start", `not json`}, `"code":400,`)
}

// messages watches the messages that a command sends to a process.
func (c *cli) messages() {
	c.T.Helper()
	want := []*regexp.Regexp{
		regexp.MustCompile(`Received on "regent\.\w+\.node\.node1=40lxw\.msg"`),
		regexp.MustCompile(`Received on "regent\.\w+\.node\.cli-[0-9a-f]{8}=40lxw\.msg"`),
		regexp.MustCompile(`"hello there"`),
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := context.WithTimeout(c.T.Context(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.nats, "--context", c.context, "sub", "regent."+c.cluster+".node.>")
	cmd.Dir, cmd.Env = c.Dir, c.Env
	out, err := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	lines, seen := bufio.NewScanner(out), ""
	for sent := false; lines.Scan(); {
		seen += lines.Text() + "\n"
		if !sent && strings.Contains(seen, "Subscribing on") {
			sent = true
			sending.Go(func() { // repeated, since "nats sub" prints this line before it listens
				for ctx.Err() == nil {
					c.run("send", "node1@lxw/inbox", "hello there", "--server", c.url)
				}
			})
		}
		if !slices.ContainsFunc(want, func(p *regexp.Regexp) bool { return !p.MatchString(seen) }) {
			return
		}
	}
	c.T.Errorf("nats sub showed\n%s", seen)
}

// watches checks that "nats kv watch" prints the current records and then waits
// for changes.
func (c *cli) watches() {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.nats, "--context", c.context, "kv", "watch", "regent_default", "app.>")
	cmd.Dir, cmd.Env = c.Dir, c.Env
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		c.T.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		if strings.Contains(lines.Text(), `{"owner":"node1@lxw"`) {
			return
		}
	}
	c.T.Errorf("nats kv watch ended without a record of the app: %v", lines.Err())
}

// views runs "stream view", which needs a terminal.
func (c *cli) views() {
	c.T.Helper()
	out := natscli.View(c.T, c.Command, c.nats+" --context "+c.context+" stream view regent_default_events 25")
	if out != "" && !strings.Contains(out, `"type":"app_started","app":"myapp"`) {
		c.T.Errorf("nats stream view:\n%s", out)
	}
}
