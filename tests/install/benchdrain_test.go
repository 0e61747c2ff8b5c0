//go:build linux

package install

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
)

func TestBenchDrainWithCopies(t *testing.T) {
	needBench(t)
	c := bootCluster(t, "")
	c.startEmpty(t, 0)
	c.a.asRoot(t, numbered(30, "mkdir /srv/d#; seq 20 | split -l 1 - /srv/d#/f; head -c 2M /dev/urandom >/srv/d#/large\n"))
	var rows [][]string
	for _, n := range []int{1, 30} {
		const app = "  d#: {command: [sleep, infinity], data: /srv/d#, copy_every: 10s, nats: false, nodes: [regent@a, regent@b, regent@c]}\n"
		c.a.run(t, "sudo regent apply --yes /dev/stdin", benchHead, numbered(n, app))
		c.awaitCalm(t)
		for _, move := range []struct{ verb, to string }{{"drain", "regent@b"}, {"undrain", "regent@a"}} {
			time.Sleep(12 * time.Second) // the first copies from this owner are over
			rows = append(rows, c.timeMoves(t, n, move.verb, move.to))
		}
	}
	publish(t, "drains", 4, rows, "apps", "command", "until all run, s", "median downtime, s", "longest downtime, s", "starts on another node than planned")
}

func (c *cluster) timeMoves(t *testing.T, n int, verb, to string) []string {
	began := time.Now()
	c.c.asRoot(t, "regent "+verb+" regent@a")
	c.c.awaits(t, "sudo regent apps | grep -c 'running  *"+to+"' | sed 's/.*/<&>/'", fmt.Sprintf("<%d>", n))
	var downtimes []time.Duration
	var last time.Time
	strays := 0
	stopped := map[policy.App]time.Time{}
	for line := range strings.Lines(c.c.asRoot(t, "regent events --json --last 2000")) {
		var e audit.Event
		rig.Check(t, json.Unmarshal([]byte(line), &e))
		switch at := e.Time.UTC(); {
		case at.Before(began):
		case e.Type == audit.AppStopping:
			stopped[e.App] = at
		case e.Type == audit.AppStarted && string(e.Node) != to:
			strays++
		case e.Type == audit.AppStarted:
			downtimes = append(downtimes, at.Sub(stopped[e.App]))
			last = at
		}
	}
	slices.Sort(downtimes)
	row := []string{fmt.Sprint(n), verb}
	for _, d := range []time.Duration{last.Sub(began), downtimes[len(downtimes)/2], slices.Max(downtimes)} {
		row = append(row, fmt.Sprintf("%.2f", d.Seconds()))
	}
	return append(row, fmt.Sprint(strays))
}

// TestBenchProgramStart measures what each helper process pays before it does anything.
func TestBenchProgramStart(t *testing.T) {
	needBench(t)
	dir := t.TempDir()
	onHost(t, "sh", "-ec", `tar -C "$0" -xf ../../bin/packages/regent_linux_$(go env GOARCH).tar.gz`, dir)
	rows := [][]string{startCost(t, "`regent version`", dir+"/regent/regent", "version"), startCost(t, "`etcd --version`", "etcd", "--version")}
	publish(t, "program start", 2, rows, "command", "allocated before `main`, MB", "CPU, ms")
}

func startCost(t *testing.T, title, program string, args ...string) []string {
	var times []time.Duration
	for range 51 {
		cmd := exec.Command(program, args...)
		rig.Check(t, cmd.Run())
		times = append(times, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	}
	slices.Sort(times)
	traced := exec.Command(program, args...)
	traced.Env = []string{"GODEBUG=inittrace=1"}
	out, err := traced.CombinedOutput()
	rig.Check(t, err)
	allocated := 0.0
	for line := range strings.Lines(string(out)) {
		var bytes float64
		if _, rest, isTrace := strings.Cut(line, "ms clock, "); isTrace {
			_, err := fmt.Sscan(rest, &bytes)
			rig.Check(t, err)
		}
		allocated += bytes
	}
	return []string{title, fmt.Sprintf("%.1f", allocated/1e6), fmt.Sprintf("%.1f", times[len(times)/2].Seconds()*1000)}
}
