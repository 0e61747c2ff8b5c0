//go:build linux

package bench

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	nodename "github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// effort is what one job costs. A job that is repeated has several results.
type effort struct {
	what              string
	time, cpu, memory series // ms, ms, MB
	amongDowntimes    bool   // the manual has this figure from TestCompare
}

func (e *effort) add(took, cpu time.Duration, memory float64) {
	e.time, e.cpu, e.memory = append(e.time, millis(took)), append(e.cpu, millis(cpu)), append(e.memory, memory)
}

// scaleTables returns the table of the costs at the large size, for users, and that of their growth, for developers.
func scaleTables() (costs, growth *table) {
	head := []string{"size", "job", "time, ms", "CPU, ms", "memory, MB"}
	return &table{name: "large", head: head}, &table{name: "growth", head: head}
}

// TestScale measures the same jobs at the usual size and at ten times that size.
func TestScale(t *testing.T) {
	measures(t)
	b, complete := newLab(t, "cmd/regent", "tests/bench/stamp", "tests/bench/peak"), true
	costs, growth := scaleTables()
	for _, s := range []struct {
		name, unit string
		usual      int
		measure    func(b *lab, size int) []effort
	}{
		{"nodes", "nodes", 3, nodeEfforts},
		{"apart", "nodes", 3, apartEfforts},
		{"commands", "commands", 30, commandEfforts},
		{"events", "events", 10_000, readerEfforts},
	} {
		rows := len(growth.rows)
		t.Run(s.name, func(t *testing.T) {
			usual, large := inTurns(b.in(t), s.usual, s.measure)
			figure := func(s series) string { return series{s.median()}.String() }
			factor := func(usual, large series) string {
				return fmt.Sprintf("%s × **%.1f**", figure(usual), large.median()/usual.median())
			}
			for i, u := range usual {
				l, size := large[i], fmt.Sprintf("%d %s", 10*s.usual, s.unit)
				growth.add(t, fmt.Sprintf("%d → %s", s.usual, size), u.what, factor(u.time, l.time), factor(u.cpu, l.cpu), factor(u.memory, l.memory))
				if !l.amongDowntimes {
					costs.add(t, size, l.what, figure(l.time), figure(l.cpu), figure(l.memory))
				}
			}
		})
		complete = complete && len(growth.rows) > rows
	}
	if complete {
		costs.write(t)
		growth.write(t)
	}
}

// inTurns measures a few clusters of each size. A single boot or failover varies by a factor of two, and so does the speed of a shared
// machine from one minute to the next. So the sizes take turns.
func inTurns(b *lab, size int, measure func(b *lab, size int) []effort) (usual, large []effort) {
	for range few(*runs) {
		usual, large = merged(usual, measure(b, size)), merged(large, measure(b, 10*size))
	}
	return usual, large
}

// merged adds the earlier results of the same jobs to the latest.
func merged(earlier, latest []effort) []effort {
	for i, old := range earlier {
		e := &latest[i]
		e.time, e.cpu, e.memory = append(e.time, old.time...), append(e.cpu, old.cpu...), append(e.memory, old.memory...)
	}
	return latest
}

// processesOf returns all processes of some nodes, but not their apps.
func processesOf(nodes []*node) (pids []int) {
	for _, pid := range pidsOf(nodes) {
		own, _ := family(pid)
		pids = append(pids, own...)
	}
	return pids
}

// effortOf measures a job of some nodes. The job returns its time. The CPU time is that of the nodes' main processes.
func (c *cluster) effortOf(what string, nodes []*node, job func() time.Duration) effort {
	e, pids := effort{what: what}, pidsOf(nodes)
	before := cpuTime(c.t, pids)
	took := job()
	e.add(took, cpuTime(c.t, pids)-before, megabytes(processesOf(nodes), "Pss:"))
	return e
}

func (c *cluster) bootEffort(took time.Duration) effort {
	e := effort{what: "first boot"}
	e.add(took, cpuTime(c.t, processesOf(c.nodes)), megabytes(processesOf(c.nodes), "Pss:"))
	return e
}

func (c *cluster) idleEffort() effort {
	time.Sleep(quietAfter)
	return c.effortOf("idle", c.nodes, func() time.Duration { time.Sleep(idle); return idle })
}

// bootNodes starts some nodes with one app, and returns the time until that runs.
// Thirty idle nodes need a whole core. If other work takes that away, the voters starve, and the cluster does not boot.
func (b *lab) bootNodes(count int) (*cluster, time.Duration) {
	names := strings.Join(nodeNames(count), ", ")
	begin := time.Now()
	c := b.clusterOf(count, processApp, fmt.Sprintf("sync: {mandatory: [%s], timeout: 60s}\ndistributed: [{app: bench, timeout: 0s, nodes: [%[1]s]}]\n", names), "bench")
	return c, c.stamps.after(0).at.Sub(begin)
}

func (c *cluster) killEffort(what string) effort {
	return c.effortOf(what, c.nodes[1:], func() time.Duration {
		begin := time.Now()
		rig.Check(c.t, c.nodes[0].cmd.Process.Kill())
		return c.stamps.allRunOn("node2@lab", 1).Sub(begin)
	})
}

func nodeEfforts(b *lab, count int) []effort {
	c, took := b.bootNodes(count)
	defer c.end()
	boot := c.bootEffort(took)
	c.calm(false)
	return []effort{boot, c.idleEffort(), c.commandEffort("bench", "status"), c.killEffort("kill -9 of the owner")}
}

// apartEfforts keeps the other nodes off the core of the voters, as on machines of their own.
func apartEfforts(b *lab, count int) []effort {
	c, _ := b.bootNodes(count)
	defer c.end()
	c.calm(false)
	giveCores(c.t, processesOf(c.nodes[:3]), processesOf(c.nodes[3:]))
	time.Sleep(quietAfter)
	return []effort{c.killEffort("kill -9 of the owner; the voters have a core of their own")}
}

func commandEfforts(b *lab, count int) []effort {
	c, took := b.bootMany(processApp, count)
	defer c.end()
	efforts := []effort{c.bootEffort(took), c.idleEffort(), c.commandEffort("app0029", "status")}
	kill := c.effortOf("kill -9 of the owner", c.nodes[1:], func() time.Duration { return c.failOverMany(count) })
	kill.amongDowntimes = true
	return append(efforts, kill)
}

func readerEfforts(b *lab, count int) []effort {
	c := b.regent(processApp)
	defer c.end()
	c.calm(false)
	c.fillHistory(count)
	c.takeovers(1)
	return []effort{
		c.commandEffort("bench", "status"),
		c.commandEffort("the last move, at", "why", "bench"),
		c.pageEffort(),
	}
}

// fillHistory adds the events of apps that crash and move all the time. Half of them are about the running app.
func (c *cluster) fillHistory(count int) {
	history, begin := kv.BindHistory(c.store), time.Now().Add(-time.Hour-time.Duration(count)*time.Second)
	types := []audit.EventType{audit.Claimed, audit.AppStarting, audit.AppStarted, audit.AppExited}
	var batch []audit.Event
	for i := range count {
		move := i / len(types)
		e := audit.Event{
			Time: begin.Add(time.Duration(i) * time.Second), Type: types[i%len(types)], App: "bench", Epoch: policy.Epoch(1000 + move),
			Node: nodename.Name(c.nodes[move%3].name), From: nodename.Name(c.nodes[(move+2)%3].name),
			Session: policy.Session(fmt.Sprintf("%036d", move%3)), Process: policy.Nonce(fmt.Sprintf("%036d", 0)), N: uint64(i + 1),
		}
		if e.By = e.Node; move%2 == 1 {
			e.App = policy.App(fmt.Sprint("other", move%20))
		}
		if batch = append(batch, e); len(batch) == 200 || i == count-1 {
			wait.For(c.t, "the history takes a batch", func() bool { // a busy machine can cause an election; the stream drops repeats
				ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
				defer cancel()
				return history.AppendAll(ctx, batch...) == nil
			})
			batch = nil
		}
	}
}

// commandEffort measures a command that must print a text.
func (c *cluster) commandEffort(want string, args ...string) effort {
	e := effort{what: "`regent " + args[0] + "`"}
	for range few(*runs) {
		if out := c.measureCommand(&e, args...); !strings.Contains(out, want) {
			c.t.Fatalf("%v does not print %q:\n%.2000s", args, want, out)
		}
	}
	return e
}

// measureCommand runs a command once, and returns its output with its errors. The CPU time includes that of the voters.
func (c *cluster) measureCommand(e *effort, args ...string) string {
	cmd, voters := c.command(args...), pidsOf(c.nodes[:3])
	var figures strings.Builder
	cmd.Path, cmd.Args, cmd.Stderr = c.path("peak"), append([]string{"peak"}, cmd.Args...), &figures
	before := cpuTime(c.t, voters)
	out, err := cmd.Output()
	var took, cpu time.Duration
	var peak float64
	if _, bad := fmt.Sscan(figures.String(), &took, &cpu, &peak); err != nil || bad != nil {
		c.t.Fatalf("%v: %v\n%.2000s", args, err, out)
	}
	e.add(took, cpu+cpuTime(c.t, voters)-before, peak*1024/1e6)
	return string(out)
}

// pageEffort measures how "regent ui" serves the list of apps, one app and the events.
func (c *cluster) pageEffort() effort {
	ui := c.command("ui", "--no-browser", "--http", "127.0.0.1:0")
	out, err := ui.StdoutPipe()
	rig.Check(c.t, err, rig.Spawn(ui))
	defer func() { _, _ = ui.Process.Signal(syscall.SIGTERM), ui.Wait() }()
	var link []string
	for lines := bufio.NewScanner(out); link == nil && lines.Scan(); {
		link = regexp.MustCompile(`(http://\S+)/login\S+`).FindStringSubmatch(lines.Text())
	}
	if link == nil {
		c.t.Fatal("regent ui prints no link")
	}
	browser := http.Client{Timeout: wait.Patience}
	browser.Jar, _ = cookiejar.New(nil)
	get := func(url string) {
		resp, err := browser.Get(url)
		rig.Check(c.t, err)
		body, err := io.ReadAll(resp.Body)
		if rig.Check(c.t, err, resp.Body.Close()); resp.StatusCode != http.StatusOK || strings.Contains(string(body), "t be read") {
			c.t.Errorf("%s: %s\n%.2000s", url, resp.Status, body)
		}
	}
	get(link[0])
	e, pids := effort{what: "the page: all apps, one app, the events"}, append(pidsOf(c.nodes), ui.Process.Pid)
	for range few(*runs) {
		begin, before := time.Now(), cpuTime(c.t, pids)
		for _, path := range []string{"/", "/apps/bench", "/events"} {
			get(link[1] + path)
		}
		e.add(time.Since(begin), cpuTime(c.t, pids)-before, procSum([]int{ui.Process.Pid}, "status", "VmHWM:")*1024/1e6)
	}
	return e
}
