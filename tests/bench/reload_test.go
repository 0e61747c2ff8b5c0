//go:build linux

package bench

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// slowReader is the last release that asks for each record alone, and for each event of an app.
var slowReader = rig.Releases[3]

func reloadTables() (ours, old *table) {
	costs := []string{"until all have the records, ms", "CPU of the three voters together, ms"}
	return &table{name: "reload", head: append([]string{"clients"}, costs...)},
		&table{name: "old reload", head: append([]string{"clients of " + slowReader.Name}, costs...)}
}

// After the voters were without a quorum, all nodes read all records at the same time. The clients of both versions take turns with the same voters.
func TestAllNodesLoadAtOnce(t *testing.T) {
	measures(t)
	const pkg = "tests/bench/loaders"
	source := rig.Source(t, slowReader.Commit)
	rig.Check(t, os.CopyFS(filepath.Join(source, pkg), os.DirFS(rig.Path(pkg))))
	programs := [2]string{rig.Build(t, "./"+pkg), rig.BuildIn(t, source, "./"+pkg)}
	c := newLab(t, "cmd/regent", "tests/bench/stamp").regent(processApp)
	tab, oldTab := reloadTables()
	c.calm(false)
	var ours, old effort
	for _, count := range []int{10, 30, 100} {
		ours, old = effort{}, effort{}
		for range few(*runs) {
			c.loadAtOnce(&ours, programs[0], count)
			c.loadAtOnce(&old, programs[1], count)
		}
		tab.add(t, fmt.Sprint(count), ours.time.String(), ours.cpu.String())
		oldTab.add(t, fmt.Sprint(count), old.time.String(), old.cpu.String())
	}
	if starts := len(c.stamps.all()); starts != 1 {
		t.Errorf("the app has started %d times", starts)
	}
	if ours.cpu.median() > old.cpu.median()/3 {
		t.Fatalf("the voters need more than a third of the CPU time that they need for %s", slowReader.Name)
	}
	tab.write(t)
	oldTab.write(t)
}

// loadAtOnce measures one load of some clients. The CPU time is that of the voters.
func (c *cluster) loadAtOnce(e *effort, program string, count int) {
	cmd := exec.Command(program, fmt.Sprint(count), cookieText)
	for _, n := range c.nodes {
		cmd.Args = append(cmd.Args, "tls://"+c.addresses[n.name].Client)
	}
	cmd.Stderr = c.t.Output()
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	rig.Check(c.t, errIn, errOut, rig.Spawn(cmd))
	defer func() { _, _ = in.Close(), cmd.Wait() }()
	answer := func() (took time.Duration) {
		_, err := fmt.Fscanln(out, &took)
		rig.Check(c.t, err)
		return took
	}
	answer() // the clients are connected
	time.Sleep(quietAfter)
	before := cpuTime(c.t, pidsOf(c.nodes))
	_, err := fmt.Fprintln(in)
	rig.Check(c.t, err)
	took := answer()
	e.add(took, cpuTime(c.t, pidsOf(c.nodes))-before, 0)
}
