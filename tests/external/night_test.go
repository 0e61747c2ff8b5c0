//go:build linux

package external

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestNight follows docs/operations.md through a bad night. tests/arch checks that each command of
// that page is in one of the golden files.
func TestNight(t *testing.T) {
	o := newOnCall(t, "node2")
	newer := rig.BuildIn(t, rig.Path("."), "./cmd/regent", "-ldflags=-s -w -X main.release=v2.0.0")
	mounted := o.ownDisk("node3")
	o.lists("node1", "node2", "node3")
	o.boots("node1", "node2", "node3")

	o.chapter("1-evening", o.evening)
	if mounted {
		o.chapter("2-disk-full", o.diskFull)
	} else {
		t.Log("SKIPPED in part: only root can mount a disk")
	}
	o.chapter("3-voter-dead", o.voterDead)
	o.chapter("4-quorum-lost", o.quorumLost)
	o.chapter("5-machine-replaced", o.machineReplaced)
	o.chapter("6-upgrade", func() { o.upgrade(newer) })
	o.chapter("7-morning", o.morning)
}

// lists writes the configuration, with these nodes in the app's list.
func (o *onCall) lists(names ...string) {
	// A loaded machine needs a longer lease than the default. But a lost quorum lasts one lease.
	// Only root could freeze the app, and the words must be the same for all users.
	o.config = fmt.Sprintf("lease: 8s\nhosts: {lxw: 127.0.0.1}\ndistributed:\n  - {app: myapp, timeout: 1s, nodes: [%s@lxw]}\n"+
		"apps:\n  myapp: {command: [/bin/sh, %s], env: {WORLD: %s}, freeze: 0s}\n", strings.Join(names, "@lxw, "), o.File("app.sh"), o.Dir)
	o.configure("node1", "node2", "node3") // only the first boot reads the voters from the file
}

// boots starts nodes as packaging/regent.service does: without --start.
func (o *onCall) boots(names ...string) {
	for _, name := range names {
		flags := []string{"--log-level", "info"}
		if name == o.survivor {
			// When the lease ends, a node has 0.3 s to kill its apps. On a loaded machine it may be
			// late. Its warden would then kill the node, and the story would be another one.
			flags = append(flags, "--warden", "off")
		}
		o.boot([]string{name}, flags...)
	}
}

// ownDisk gives a node a disk of its own. It returns false if the test may not mount one.
func (o *onCall) ownDisk(name string) bool {
	dir := o.data(name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		o.T.Fatal(err)
	}
	if syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=8g,mode=700") != nil {
		return false
	}
	o.T.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	return true
}

// resize changes the size of a node's disk. A small disk fills up quickly, but doctor warns about it.
func (o *onCall) resize(name, size string) {
	if err := syscall.Mount("tmpfs", o.data(name), "tmpfs", syscall.MS_REMOUNT, "size="+size); err != nil {
		o.T.Fatal(err)
	}
}

func (o *onCall) allWell() {
	o.T.Helper()
	o.sees("regent status --check")
}

func (o *onCall) evening() {
	o.happens("Three nodes boot for the first time.")
	o.healthy("node1", 3, "node1", "node2", "node3")
	o.types("regent start myapp")
	o.sees("regent status", "myapp  running  node1@lxw")
	o.allWell()
	o.sees("regent voters", "!incomplete", "!unknown")
	o.sees("regent doctor", "!warning")
}

func (o *onCall) diskFull() {
	o.happens("The disk of node3 fills up.")
	junk := o.data("node3") + "/junk"
	o.resize("node3", "16m")
	if os.WriteFile(junk, make([]byte, 16<<20), 0o600) == nil {
		o.T.Fatal("the disk is not full")
	}
	o.sees("regent status --check", "node3@lxw", "disk is full", "[exit 1]")
	o.sees("regent status", "myapp  running  node1@lxw")
	o.sees("regent doctor --on node3@lxw", "disk full", "[exit 1]")
	o.happens("The operator frees some space.")
	o.Remove(junk)
	o.resize("node3", "8g")
	o.allWell()
	o.sees("regent voters", "!incomplete", "!unknown")
}

func (o *onCall) voterDead() {
	o.happens("node1 dies. It is a voter, and it runs the app.")
	o.waitEvents(`app_started +myapp +node1`) // node1 never returns to add its events
	o.nodes["node1"].Kill()
	o.sees("regent status", "node1@lxw  down", "myapp  running  node2@lxw")
	o.sees("regent status --check", "node1@lxw", "[exit 1]")
	o.sees("regent why myapp")
	o.sees("regent events --since 1h | grep node_down", "node1@lxw")
	o.sees("regent voters", "node1@lxw  voter  down")
	o.sees("regent plan --down node3@lxw", "quorum")
}

func (o *onCall) quorumLost() {
	o.happens("node3 dies too.")
	o.nodes["node3"].Kill()
	o.sees("regent status", "no quorum: 1 of 3 voters is up, 2 are needed", "!myapp  running")
	o.sees("regent status --check", "no quorum", "[exit 2]")
	o.sees("regent why myapp", "quorum")
	o.sees("regent events --app myapp --node node2@lxw", "app_stopped")
	o.sees("regent voters", "regent recover")
	o.happens("The operator starts node3 again.")
	o.boots("node3")
	o.sees("regent status", "quorum ok", "myapp  running  node2@lxw", "node3@lxw  up")
}

func (o *onCall) machineReplaced() {
	o.happens("The machine of node1 is lost for good. In the app's list, the operator replaces node1 by node4.")
	o.place("node4")
	o.lists("node2", "node3", "node4")
	o.types("regent config check cluster.yaml")
	o.types("regent config apply cluster.yaml")
	o.happens("The operator starts node4.")
	o.boots("node4")
	o.healthy("node2", 3, "node2", "node3", "node4")
	o.sees("regent voters", "regent voters node2@lxw node3@lxw node4@lxw")
	o.types("regent forget node1@lxw", "is a voter", "[exit 1]")
	o.types("regent voters node2@lxw node3@lxw node4@lxw")
	o.types("regent forget node1@lxw")
	o.happens("The operator writes the new voters into the file.")
	o.configure("node2", "node3", "node4")
	o.types("regent reload --all")
	o.sees("regent status", "!node1", "myapp  running  node2@lxw")
	o.allWell()
}

func (o *onCall) upgrade(newer string) {
	o.types("regent backup before.json")
	o.Program = newer
	for i, name := range []string{"node2", "node3", "node4"} {
		if i == 0 {
			o.types("regent drain node2@lxw --dry-run", "node3@lxw")
		}
		o.types("regent drain " + name + "@lxw --reason upgrade")
		o.happens("The operator installs the new version, and restarts " + name + ".")
		if code := o.nodes[name].Terminate(); code != 0 {
			o.T.Fatalf("%s ended with %d", name, code)
		}
		o.boots(name)
		o.healthy(name, 3, "node2", "node3", "node4")
		o.sees("regent voters", "!incomplete", "!unknown", "!down")
		if i == 0 {
			o.sees("regent status", "v2.0.0", "drained", "myapp  running  node3@lxw")
		}
		o.types("regent undrain " + name + "@lxw")
		o.sees("regent apps", "myapp  running  node2@lxw")
	}
	o.sees("regent status", "!0.8.0")
}

func (o *onCall) morning() {
	o.allWell()
	o.sees("regent verify", "no violation")
	o.sees("regent events --since 1h | grep node_down", "node1@lxw", "node3@lxw")
	o.types("regent report report.tar.gz")
	o.starts() // fails if the app has ever met a second instance
	o.stopAll()
	for name, n := range o.nodes {
		if raw := regexp.MustCompile(`.*(STREAM\.[A-Z]|WARN.*the last events).*`).FindString(n.Stderr()); raw != "" {
			o.T.Errorf("the log of %s confuses the operator: %s", name, raw)
		}
	}
}

// TestNightOfTheApp has the troubles of an app, and ends with the loss of two voters.
func TestNightOfTheApp(t *testing.T) {
	o := newOnCall(t, "node1")
	o.lists("node1", "node2", "node3")
	o.boots("node1", "node2", "node3")
	o.healthy("node1", 3, "node1", "node2", "node3")
	o.chapter("app-orders", o.appOrders)
	o.chapter("app-fails", o.appFails) // from here on, the epoch differs from run to run
	o.chapter("majority-lost", o.majorityLost)
}

func (o *onCall) appFails() {
	o.happens("A new release of the app can't find its database.")
	o.Write("app.sh", "echo 'no database' >&2; exit 1\n")
	o.try("regent restart myapp", nil)                                             // the restart may return before the crash, or report it
	o.sees("regent status --check", "node1@lxw, node2@lxw, node3@lxw", "[exit 2]") // each node has tried
	o.sees("regent why myapp | grep -o 'no database' | uniq", "no database")
	o.sees("regent logs myapp | grep -o 'no database' | uniq", "no database")
	o.types("regent stop myapp --reason repair")
	o.sees("regent why myapp | head -2", "repair")
	o.happens("The operator repairs the app.")
	o.Write("app.sh", script)
	o.types("regent reset myapp")
	o.types("regent start myapp")
	o.allWell()
}

func (o *onCall) appOrders() {
	o.types("regent start myapp")
	o.types("regent restart myapp")
	o.types("regent takeover myapp")
	o.types("regent takeover myapp --to node1@lxw")
	o.types("regent pause --for 30m")
	o.sees("regent status | grep -i pause", "pause")
	o.types("regent resume")
	o.happens("The operator gives the app one more variable in cluster.yaml.")
	o.config = strings.Replace(o.config, "env: {", "env: {COLOUR: blue, ", 1)
	o.configure("node1", "node2", "node3")
	o.sees("regent status | grep reload", "node1@lxw, node2@lxw, node3@lxw", "regent apply")
	o.sees("regent reload --all --dry-run")
	o.types("regent reload --all --yes")
	o.happens("The operator changes that variable.")
	o.config = strings.Replace(o.config, "COLOUR: blue", "COLOUR: green", 1)
	o.configure("node1", "node2", "node3")
	o.sees("regent apply --dry-run", "restart myapp on node1@lxw")
	o.types("regent apply --yes", "restarted myapp")
	o.sees("regent apply", "nothing to apply")
	o.happens("The operator allows remote_apply in the file of each node.")
	o.config += "remote_apply: true\n"
	o.configure("node1", "node2", "node3")
	o.types("regent apply --yes")
	o.sees("regent apply cluster.yaml", "nothing to apply")
	o.sees("regent config show", "myapp")
	o.types("regent cookie show")
	o.allWell()
}

func (o *onCall) majorityLost() {
	o.happens("The machines of node2 and node3 are lost for good.")
	o.nodes["node3"].Signal(syscall.SIGSTOP) // or it may help to prove node2's death
	o.nodes["node2"].Kill()
	o.nodes["node3"].Kill()
	o.sees("regent status --check", "no quorum: 1 of 3 voters is up", "myapp should run", "node2@lxw does not answer", "node3@lxw does not answer", "[exit 2]")
	o.types("regent recover", "nothing has changed", "[exit 1]") // nobody answers the question
	o.types("regent recover --yes", "Recovered")
	o.sees("regent status --check", "!no quorum", "!does not answer", "[exit 1]")
	o.starts()
	o.stopAll()
}
