//go:build linux

package bench

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// The tests TestAge* measure costs that must not grow with the age of a cluster.

// baseline is the last release in which they grew.
var baseline = rig.Releases[2]

func ageTables() (memory, events *table) {
	return &table{name: "checks", head: []string{"version", "commands", "before, MB", "after, MB"}},
		&table{name: "last events", head: []string{"events", "command", "time, ms", "CPU, ms", "memory, MB"}}
}

func newReleaseLab(t *testing.T, r rig.Released) *lab {
	b := newLab(t, "tests/bench/stamp", "tests/bench/peak")
	rig.Check(t, os.Symlink(rig.Release(t, r.Commit), b.path("regent")))
	return b
}

func TestAgeMemory(t *testing.T) {
	measures(t)
	const growthMax = 5 // MB; the garbage collector alone causes a few
	tab, _ := ageTables()
	measure := func(b *lab, version string, count int) (growth float64) {
		c := b.regent(processApp)
		defer c.end()
		c.calm(false)
		time.Sleep(quietAfter)
		c.checks(100) // the first commands fill pools and caches
		before := c.checks(100).median()
		after := c.checks(count)[count-100:].median()
		tab.add(t, version, fmt.Sprint(count), series{before}.String(), series{after}.String())
		return after - before
	}
	ours, old := newLab(t, "cmd/regent", "tests/bench/stamp"), newReleaseLab(t, baseline)
	if growth := measure(ours, "this one", min(300**runs, 3500)); growth > growthMax {
		t.Fatalf("the voter has grown by %.1f MB", growth)
	}
	measure(old, baseline.Name, min(300**runs, 1000))
	tab.write(t)
}

// checks sends "regent status --check" to the first voter many times. It returns the voter's private memory after each, in MB.
func (c *cluster) checks(count int) series {
	const atOnce = 2
	memory := make(series, count)
	var all sync.WaitGroup
	for first := range atOnce {
		all.Go(func() {
			for i := first; i < count && !c.t.Failed(); i += atOnce {
				out, err := c.command("status", "--check", "--server", "tls://"+c.addresses[c.nodes[0].name].Client).CombinedOutput()
				if err != nil && !strings.Contains(string(out), "degraded") { // this load can cause an election
					c.t.Errorf("check %d: %v\n%s", i, err, out)
				}
				memory[i] = procSum(pidsOf(c.nodes[:1]), "status", "RssAnon:") * 1024 / 1e6
			}
		})
	}
	if all.Wait(); c.t.Failed() {
		c.t.FailNow()
	}
	return memory
}

func TestAgeEvents(t *testing.T) {
	measures(t)
	_, tab := ageTables()
	b, old := newLab(t, "cmd/regent", "tests/bench/stamp", "tests/bench/peak"), newReleaseLab(t, baseline)
	var last []effort
	for _, count := range []int{1000, min(10_000**runs, 100_000)} {
		add := func(what string, e effort) effort {
			tab.add(t, fmt.Sprint(count), what, series{e.time.median()}.String(), series{e.cpu.median()}.String(), series{e.memory.median()}.String())
			return e
		}
		c := b.regent(processApp)
		c.calm(false)
		c.fillHistory(count)
		time.Sleep(quietAfter) // the replicas catch up
		newest := fmt.Sprint("epoch ", 1000+(count-1)/4)
		last = append(last, add("`regent events --last 200`", c.commandEffort(newest, "events", "--last", "200")))
		c.lab = old
		add("`regent events` of "+baseline.Name, c.commandEffort(newest, "events"))
		c.end()
	}
	if short, long := last[0], last[1]; long.cpu.least() > 2*short.cpu.median() || long.memory.least() > 1.2*short.memory.median() {
		t.Fatal("the cost of --last grows with the history")
	}
	tab.write(t)
}
