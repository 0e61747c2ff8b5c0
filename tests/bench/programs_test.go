//go:build linux

package bench

// What does the root package cost, and how quickly do its functions move?

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
)

func programTables() (peers, replicas *table) {
	peers = &table{name: "go peers", head: []string{"three peers", "planned stop, ms", "crash, ms", "restart after a crash, ms", "lost machine, s", "idle CPU, % of a core", "memory, MB"}}
	replicas = &table{name: "go replicas", head: []string{"three replicas", "functions", "planned stop, ms", "idle traffic of a replica, kB/s", "idle CPU, % of a core"}}
	return peers, replicas
}

// programs are three copies of a program whose functions write their start times.
type programs struct {
	*lab
	count   int // of the functions
	stamps  stampFile
	selves  []string
	command []string
	env     []string
	nodes   map[string]*node
}

func (b *lab) programs(count int, command []string, env ...string) *programs {
	p := &programs{lab: b, count: count, command: command, nodes: map[string]*node{}}
	p.stamps = stampFile{b.t, filepath.Join(b.tempDir("programs"), "stamps")}
	p.selves = []string{port.Peer(b.t), port.Peer(b.t), port.Peer(b.t)}
	p.env = append(env, "PEERS="+strings.Join(p.selves, ","), "COOKIE="+rig.HostCookie, "STAMPS="+p.stamps.path, fmt.Sprint("FUNCTIONS=", count))
	for _, self := range p.selves {
		p.start(self)
	}
	p.stamps.after(count - 1)
	return p
}

func (p *programs) start(self string) {
	dir := filepath.Dir(p.stamps.path)
	p.nodes[self] = p.background(dir, slices.Concat(p.env, []string{"SELF=" + self, "DIR=data" + self}), p.command...)
}

// processes returns those of a program, without the two that stand for its container.
func (p *programs) processes(self string) []int {
	all, _ := family(p.nodes[self].cmd.Process.Pid)
	if p.command[0] == "unshare" {
		return all[2:]
	}
	return all
}

// busiest returns the program with the most functions, and their number.
func (p *programs) busiest() (self string, count int) {
	owners, counts := map[string]string{}, map[string]int{}
	for _, s := range p.stamps.all() {
		owners[s.app] = s.node
	}
	for _, owner := range owners {
		counts[owner]++
	}
	self = slices.MaxFunc(slices.Collect(maps.Keys(counts)), func(a, b string) int { return counts[a] - counts[b] })
	return self, counts[self]
}

// moves lets a fault hit the busiest program n times. It measures from the end of the fault until all its functions run again.
func (p *programs) moves(n int, fault func(self string)) (times []time.Duration) {
	for range n {
		time.Sleep(quietAfter)
		self, count := p.busiest()
		before := len(p.stamps.all())
		fault(self)
		began := time.Now()
		times = append(times, p.stamps.after(before+count-1).at.Sub(began))
		p.nodes[self].kill()
		time.Sleep(settle)
		p.start(self)
	}
	return times
}

func (p *programs) signal(s syscall.Signal) func(self string) {
	return func(self string) { rig.Check(p.t, syscall.Kill(p.processes(self)[0], s)) }
}

func (p *programs) idle() cost {
	var pids []int
	for _, self := range p.selves {
		pids = append(pids, p.processes(self)[0])
	}
	return idleCosts(p.t, 2*restingRenewal, pids)[0]
}

func median(s series) string { return series{s.median()}.String() }

func TestGoPeers(t *testing.T) {
	measures(t)
	b := newLab(t, "tests/bench/goprogram")
	// Each peer has its own PID namespace, so no other can prove its death. The shell lets a child outlive its program.
	command := []string{"unshare", "--map-root-user", "--pid", "--fork", "--mount-proc", "--kill-child", "sh", "-c", `"$0"; sleep 5`, b.path("goprogram")}
	tab, _ := programTables()
	for _, way := range [][2]string{{"one process", "MAIN="}, {"with `regent.Main`", "MAIN=yes"}} {
		t.Run(way[0], func(t *testing.T) {
			p := b.in(t).programs(1, command, way[1], "PATH="+os.Getenv("PATH"))
			idle := p.idle()
			const slowRuns = 3 // each takes a whole lease
			stops := p.moves(*runs, p.signal(syscall.SIGTERM))
			crashes := p.moves(slowRuns, p.signal(syscall.SIGKILL))
			restarts := p.moves(*runs, func(self string) {
				p.nodes[self].kill()
				time.Sleep(time.Second) // as a supervisor does
				p.start(self)
			})
			losses := inMS(p.moves(slowRuns, func(self string) {
				for _, pid := range p.processes(self) {
					rig.Check(t, syscall.Kill(pid, syscall.SIGSTOP))
				}
			}))
			tab.add(t, way[0], median(inMS(stops)), median(inMS(crashes)), median(inMS(restarts)), median(series{losses.median() / 1000}), median(idle.cpu), median(idle.memory))
		})
	}
	if len(tab.rows) == 2 {
		tab.write(t)
	}
}

func TestGoReplicas(t *testing.T) {
	measures(t)
	b := newLab(t, "tests/bench/goprogram")
	rig.Check(t, os.Symlink(rig.BuildIn(t, "etcdelect", "."), b.path("etcdelect")))
	_, tab := programTables()
	for _, count := range []int{1, 100} {
		for _, tool := range []string{"regent", "etcd's election"} {
			t.Run(fmt.Sprint(tool, " ", count), func(t *testing.T) {
				b, link := b.in(t), new(link)
				var p *programs
				if tool == "regent" {
					server := fmt.Sprint("127.0.0.1:", rig.StartServers(t, "")[0].Port)
					p = b.programs(count, []string{b.path("goprogram")}, "NATS_URL="+proxy(t, server, link))
				} else {
					server := strings.TrimPrefix(b.etcd().urls[0], "http://")
					p = b.programs(count, []string{b.path("etcdelect")}, "ETCD_URL=http://"+proxy(t, server, link))
				}
				time.Sleep(quietAfter)
				began, before := time.Now(), link.bytes.Load()
				idle := p.idle()
				traffic := float64(link.bytes.Load()-before) / time.Since(began).Seconds() / 3 / 1000
				stops := p.moves(*runs, p.signal(syscall.SIGTERM))
				tab.add(t, tool, fmt.Sprint(count), inMS(stops).String(), fmt.Sprintf("%.2f", traffic), median(idle.cpu))
			})
		}
	}
	if len(tab.rows) == 4 {
		tab.write(t)
	}
}
