//go:build linux

package integration

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// announcer is an app that appends its node and its variable V to the file "starts".
const announcer = `
apps:
  myapp:
    command: [sh, -c, 'echo $REGENT_NODE $V >>starts; exec lone']
    env: {V: first}
`

func hasFileProblems(kinds ...string) func(manager.ClusterStatus) bool {
	return func(d manager.ClusterStatus) bool {
		var got []string
		for _, p := range d.Files {
			got = append(got, p.Kind)
		}
		return slices.Equal(got, kinds)
	}
}

func TestReload(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("c.yaml", inOrder+announcer, three...)
	nodes := m.threeWith("c.yaml")
	client := clients["node2@lxw"]
	m.Ready(clients, "myapp")
	before := m.Until("myapp runs on node1", client, rig.RunsOn("myapp", "node1@lxw"))
	edit := func(old, new string) { m.Write("c.yaml", strings.Replace(m.Read("c.yaml"), old, new, 1)) }
	says := func(code int, command string, words ...string) {
		t.Helper()
		r := m.Run(strings.Fields(command)...)
		if r.Code != code || slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(r.Out+r.ErrOut, w) }) {
			t.Fatalf("regent %s: exit code %d, want %d and %q in\n%s%s", command, r.Code, code, words, r.Out, r.ErrOut)
		}
	}
	started := func(values ...string) {
		t.Helper()
		want := "node1@lxw " + strings.Join(values, "\nnode1@lxw ") + "\n"
		m.Until("these starts: "+want, client, func(manager.ClusterStatus) bool {
			got, _ := os.ReadFile(m.File("starts"))
			return string(got) == want
		})
	}
	started("first")
	says(0, "reload --all", "no change")

	edit("V: first", "V: second")
	m.Until("changed files", client, hasFileProblems("not_reloaded"))
	says(0, "status", "not reloaded", "regent apply")
	says(0, "config apply c.yaml", "not applied: apps.myapp.env", "regent reload --all")
	says(0, "reload --all --dry-run", "V first -> second", "myapp runs there, and will restart")
	says(1, "reload --all", "nothing was changed", "--yes")
	says(0, "reload --on node1@lxw --yes", "restarted myapp")
	started("first", "second")
	m.Until("nodes that differ", client, hasFileProblems("not_reloaded", "differs_from_nodes"))
	says(0, "reload --all", "reloaded node3@lxw") // nothing restarts, so there is no question
	m.Until("equal files", client, hasFileProblems())

	edit("env:", "evn:")
	says(2, "reload --all --yes", "c.yaml:", "evn", "nothing was changed")
	_ = nodes["node1@lxw"].Cmd.Process.Signal(syscall.SIGHUP)
	nodes["node1@lxw"].Says("reload: nothing was changed")
	edit("evn: {V: second}", "env: {V: third}\n  job: {command: [sleep, '1000']}\nallow_exec: true")
	_ = nodes["node1@lxw"].Cmd.Process.Signal(syscall.SIGHUP)
	started("first", "second", "third")
	says(0, "start job --on node1@lxw")
	says(0, "reload --all", "added: apps.job", "not applied: allow_exec", "Restart the node")

	edit("[sh,", "[/no/such/program,")
	says(1, "reload --all --yes", "not applied: apps.myapp.command", "/no/such/program")
	wait.For(t, "the check warns", func() bool { return strings.Contains(m.Run("status", "--check").Out, "an app can't start") })
	after := m.Until("myapp runs on node1", client, rig.RunsOn("myapp", "node1@lxw"))
	if a, b := before.Apps[0], after.Apps[1]; a.Epoch != b.Epoch {
		t.Errorf("the epoch went from %d to %d", a.Epoch, b.Epoch)
	}
	started("first", "second", "third")

	edit("[/no/such/program,", "[sh, -c, 'exit 3',")
	says(1, "reload --all --yes", "did not start again", "status 3", "node2@lxw is not reloaded")
	m.Until("a standby runs the old command", client, rig.RunsOn("myapp", "node2@lxw"))
	m.Until("the status warns", client, func(d manager.ClusterStatus) bool {
		return len(d.Files) > 0 && strings.HasPrefix(d.Files[0].Hint, "Don't reload yet: myapp does not work on node1@lxw")
	})
	says(1, "reload --all --yes", "nothing was changed: myapp does not work on node1@lxw")

	edit("[sh, -c, 'exit 3',", "[sh,")
	says(1, "reload --all", "it may stop on node2@lxw, and move back", "--yes")

	edit("timeout: 2s", "timeout: 3s")
	wait.For(t, "the check warns", func() bool {
		return strings.Contains(m.Run("status", "--check").Out, "the change is not applied")
	})
	edit("timeout: 3s", "timeout: 2s")

	m.Write("typo.yaml", strings.Replace(m.Read("c.yaml"), "  job: {command: [sleep, '1000']}\n", "", 1))
	m.Begin("node", "--sname", "node1@vm", "--config", "typo.yaml").Says("will never run anything", "Did you mean node1@lxw?")
	m.Until("node1@vm is up", client, func(d manager.ClusterStatus) bool { return len(d.Nodes) == 4 })
	says(0, "start myapp --on node1@vm", "will never run there", "Did you mean node1@lxw?")
}

// The node applies the files as they were when it made the plan, and its replies contain no value.
func TestReloadAppliesWhatWasShown(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := newCluster(t)
	withEnv := func(value string) *manager.Config {
		cfg := c.Config()
		cfg.Env["myapp"] = map[string]string{"password": value}
		return cfg
	}
	files := make(chan *manager.Config, 1)
	files <- withEnv(`"shown secret"`)
	var n *manager.Node
	for _, name := range []string{"node1", "node2", "node3"} {
		n = c.Boot(name, func(o *manager.Options) {
			o.ReadConfig = func() (*manager.Config, error) {
				cfg := <-files
				files <- cfg
				return cfg, nil
			}
		})
	}
	c.Ready()
	client := service.Client{Conn: c.Dial("test").NATS(), Cluster: bus.Cluster(unstable.DefaultCluster)}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	var plan, done service.ReloadReply
	if err := client.Do(ctx, n.Name(), service.Request{Verb: service.VerbReload}, &plan); err != nil {
		t.Fatal(err)
	}
	<-files
	files <- withEnv(`"later secret"`)
	if err := client.Do(ctx, n.Name(), service.Request{Verb: service.VerbReload, Plan: plan.Plan}, &done); err != nil {
		t.Fatal(err)
	}
	if value, _ := n.GetEnv("myapp", "password"); string(value) != `"shown secret"` {
		t.Errorf("the node has %s", value)
	}
	if sent, _ := json.Marshal([]any{plan, done}); strings.Contains(string(sent), " secret") {
		t.Errorf("a value has crossed the network: %s", sent)
	}
	if changes, err := n.Unstable().Reload(ctx, withEnv("1")); err != nil || len(changes) != 1 || changes[0].Effect != config.Changed {
		t.Errorf("Reload: %v, %v", changes, err)
	}
}
