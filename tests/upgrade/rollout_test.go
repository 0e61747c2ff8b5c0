//go:build linux

package upgrade

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// rollout is a cluster of three voters that is upgraded and downgraded.
type rollout struct {
	t        *testing.T
	old, new string // paths of the programs
	voters   []*voter
	steps    []string   // the commands of docs/maintenance.md for each machine
	newest   policy.App // the app that uses a feature of the new version, if any
}

// voter is a host with one node.
type voter struct {
	*rig.Host
	name string
	node *rig.Process
}

// pulses maps each test app to its node numbers, best first. The apps log the
// times at which they run.
var pulses = map[string]string{"one": "1 2 3", "two": "2 3 1", "three": "3 1 2", "fresh": "1 2 3"}

var lease = flag.Duration("lease", 8*time.Second, "the lease of the rollouts; that of nodes by default, 3s, needs a quiet machine")

const upgradePage = "../../docs/maintenance.md"

func newRollout(t *testing.T, old, new string) *rollout {
	t.Helper()
	pulse := rig.Build(t, "./tests/upgrade/pulse")
	r := &rollout{t: t, old: old, new: new}
	for i := range 3 {
		v := &voter{Host: rig.NewHost(t), name: fmt.Sprintf("node%d@lxw", i+1)}
		v.Program = v.File("regent")
		r.voters = append(r.voters, v)
	}
	var distributed, apps strings.Builder
	for _, app := range slices.Sorted(maps.Keys(pulses)) {
		nodes := "node" + strings.ReplaceAll(pulses[app], " ", "@lxw, node") + "@lxw"
		fmt.Fprintf(&distributed, "  - {app: %s, timeout: 0s, nodes: [%s]}\n", app, nodes)
		fmt.Fprintf(&apps, "  %s: {command: [%q, %q]}\n", app, pulse, r.voters[0].File(app))
	}
	r.voters[0].Configure("cluster.yaml", "lease: "+lease.String()+"\ndistributed:\n"+distributed.String()+"apps:\n"+apps.String(), "node1@lxw", "node2@lxw", "node3@lxw")
	config := r.voters[0].Read("cluster.yaml")
	for _, v := range r.voters {
		v.Write("cluster.yaml", config)
		v.install(old)
		v.boot()
	}
	page, err := os.ReadFile(upgradePage)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Upgrade regent\n")
	blocks := strings.Split(section, "```\n")
	r.settled()
	r.voters[0].does(strings.TrimSpace(blocks[1]), "")
	r.steps = strings.Split(strings.TrimSpace(blocks[3]), "\n")
	return r
}

func (v *voter) install(program string) {
	v.T.Helper()
	v.does("install -m 755 regent-new /usr/bin/regent", program)
}

func (v *voter) boot() {
	args := []string{"node", "--sname", v.name, "--config", "cluster.yaml"}
	for _, app := range slices.Sorted(maps.Keys(pulses)) {
		args = append(args, "--start", app)
	}
	v.node = v.Begin(args...)
}

// does runs one command from docs/maintenance.md, with the given program in place
// of "regent-new".
func (v *voter) does(line, program string) {
	v.T.Helper()
	switch {
	case line == "regent undrain NODE":
		wait.For(v.T, v.name+" answers", func() bool { return v.sees().Quorum.OK }) // as after systemctl restart
		v.Must("undrain", v.name)
	case strings.HasPrefix(line, "regent "):
		v.Must(strings.Fields(line)[1:]...)
	default:
		cmd := exec.Command("/bin/sh", "-c", strings.NewReplacer("regent-new", program, "/usr/bin/regent", v.Program).Replace(line))
		if out, err := cmd.CombinedOutput(); err != nil {
			v.T.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
}

// sees returns the cluster's status as this node shows it.
func (v *voter) sees() manager.ClusterStatus {
	var doc manager.ClusterStatus
	if out := v.Run("status", "--json"); out.Code == 0 {
		_ = json.Unmarshal([]byte(out.Out), &doc) // if parsing fails, the status has no apps
	}
	return doc
}

// settled waits until every app runs on the first node of its list.
func (r *rollout) settled() {
	r.t.Helper()
	wait.For(r.t, "every app runs at the best node", func() bool {
		apps := r.voters[2].sees().Apps
		return len(apps) == len(pulses) && !slices.ContainsFunc(apps, func(a manager.AppStatus) bool {
			return a.Name != r.newest && (a.State != manager.AppRunning || a.Node != a.Nodes[0][0])
		})
	})
}

// roll installs the given program on one host, following docs/maintenance.md.
func (r *rollout) roll(v *voter, program string) {
	r.t.Helper()
	if r.newest == "" { // older nodes could not take that app
		v.Must("drain", v.name, "--reason", "upgrade")
	}
	for _, line := range r.steps {
		if line == "systemctl restart regent" {
			r.restart(v)
		} else {
			v.does(line, program)
		}
	}
}

// restart stops a node and starts it again. The two other voters must run all apps meanwhile, whichever versions they have.
func (r *rollout) restart(v *voter) {
	r.t.Helper()
	if code := v.node.Terminate(); code != 0 {
		r.t.Errorf("%s ended with %d when it was told to stop", v.name, code)
	}
	other := r.voters[(slices.Index(r.voters, v)+1)%len(r.voters)]
	wait.For(r.t, "all apps run without "+v.name, func() bool {
		apps := other.sees().Apps
		return len(apps) == len(pulses) && !slices.ContainsFunc(apps, func(a manager.AppStatus) bool {
			return a.Name != r.newest && (a.State != manager.AppRunning || string(a.Node) == v.name)
		})
	})
	v.boot()
}

// play upgrades and downgrades the cluster. Between the steps, nodes crash, the
// specification changes and nodes send messages.
func (r *rollout) play() {
	first, second, third := r.voters[0], r.voters[1], r.voters[2]
	r.roll(first, r.new)
	r.settled()
	r.talk(first, second)
	r.crash(second) // this node runs the old version
	r.apply(first, "1s")
	r.roll(second, r.new)
	r.settled()
	r.crash(second) // this node runs the new version; one of its apps fails over to an old node
	r.apply(third, "0s")
	r.talk(third, first)
	r.roll(third, r.new)

	r.roll(third, r.old)
	r.roll(second, r.old)
	r.roll(first, r.old)
	r.settled()
	if r.newest != "" {
		r.waitsForNewer()
	}
	r.judge()
}

// crash kills a node. Its apps must start on other nodes, and move back when
// the node restarts.
func (r *rollout) crash(v *voter) {
	r.t.Helper()
	v.node.Kill()
	wait.For(r.t, "the apps of "+v.name+" run elsewhere", func() bool {
		apps := r.voters[2].sees().Apps
		return len(apps) == len(pulses) && !slices.ContainsFunc(apps, func(a manager.AppStatus) bool {
			return a.State != manager.AppRunning || string(a.Node) == v.name
		})
	})
	v.boot()
	wait.For(r.t, v.name+" has read the store", func() bool { // the doctor waits only seconds for that
		doc := v.sees()
		return string(doc.Node) == v.name && doc.HasStore() && len(doc.Waiting) == 0
	})
	v.does("regent doctor", "")
	r.settled()
}

// talk sends commands and messages from one host to nodes of both versions.
func (r *rollout) talk(from, to *voter) {
	r.t.Helper()
	for _, n := range r.voters {
		if out := strings.TrimSpace(from.Must("rpc", n.name, "echo", "hello")); out != `"hello"` {
			r.t.Errorf("%s echoes %s", n.name, out)
		}
	}
	from.Must("net", "connect", to.name, "--on", from.name)
	from.Must("takeover", "three", "--to", to.name)
	from.Must("takeover", "three", "--to", r.voters[2].name)
}

// apply changes the specification of the running cluster with the program of one host.
func (r *rollout) apply(v *voter, timeout string) {
	r.t.Helper()
	old := v.Read("cluster.yaml")
	begin, rest, _ := strings.Cut(old, "{app: three, timeout: ")
	_, end, _ := strings.Cut(rest, ",")
	for _, each := range r.voters {
		each.Write("cluster.yaml", begin+"{app: three, timeout: "+timeout+","+end)
	}
	if out := v.Must("config", "apply", "cluster.yaml"); !strings.Contains(out, "three") || strings.Count(out, "@lxw") < 3 {
		r.t.Errorf("config apply: %s", out)
	}
}

// waitsForNewer checks the state after a downgrade, when all nodes are too old
// for the record of r.newest. Every node must report that. The app must run
// again as soon as one node is upgraded.
func (r *rollout) waitsForNewer() {
	r.t.Helper()
	v := r.voters[0]
	for _, command := range [][]string{{"why", string(r.newest)}, {"status"}} {
		if out := v.Must(command...); !strings.Contains(out, policy.ByNewer) {
			r.t.Errorf("regent %s does not say why %s waits:\n%s", command[0], r.newest, out)
		}
	}
	v.node.Says(policy.ByNewer)
	r.roll(v, r.new)
	wait.For(r.t, string(r.newest)+" runs again", func() bool {
		return slices.ContainsFunc(v.sees().Apps, func(a manager.AppStatus) bool { return a.Name == r.newest && string(a.Node) == v.name })
	})
}

// judge reads what the apps have written. Instances must run one after the other.
func (r *rollout) judge() {
	r.t.Helper()
	for app := range pulses {
		if all := runsIn(r.t, r.voters[0].Read(app)); len(all) < 2 {
			r.t.Errorf("%s has never moved: %v", app, all)
		}
	}
	r.voters[0].Must("verify")
}
