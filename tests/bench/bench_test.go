//go:build linux

package bench

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

var (
	runs  = flag.Int("runs", 0, "measure so many failovers of each kind, and other things a few times")
	write = flag.Bool("write", false, "write the tables into the docs")
	quick = flag.Bool("quick", false, "only compare the ratios with those in docs/measurements.md")
)

func measures(t *testing.T) {
	if *runs <= 0 || *quick {
		t.Skip("SKIPPED: measures for minutes: make bench")
	}
}

// comparison is one row of the main table.
type comparison struct{ what, unit, peer string }

// suite measures regent and its peer for some rows. The results have one series for each row.
type suite struct {
	rows    []comparison
	measure func(b *lab, n int) (ours, theirs []series)
}

var suites = []suite{
	{[]comparison{{"kill -9 of the owner, until the new process starts", "ms", "Erlang"}}, failovers(processApp)},
	{[]comparison{{"the same for an app inside the node", "ms", "Erlang"}}, failovers(goApp)},
	{[]comparison{{"stop of the owner, until the new process starts", "ms", "etcd lock"}}, stops},
	{[]comparison{
		{"first boot of three nodes, until they work", "ms", "Erlang"},
		{"idle node, CPU", "% of a core", "etcd"},
		{"idle node with its warden, resident memory", "MB", "etcd"},
	}, bootAndIdle},
	{[]comparison{
		{"first boot, until 1000 apps inside the nodes run", "ms", "Erlang"},
		{"kill -9 of their owner, until all 1000 run again", "ms", "Erlang"},
	}, manyApps},
}

func newFullLab(t *testing.T) *lab {
	for _, program := range []string{"erl", "etcd"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v. On Debian, run: apt-get install erlang-base etcd-server etcd-client", err)
		}
	}
	b := newLab(t, "tests/bench/stamp", "tests/bench/gonode", "cmd/regent")
	b.compileErlang()
	return b
}

func TestCompare(t *testing.T) {
	measures(t)
	b := newFullLab(t)
	tab := &table{name: "peers", head: []string{"what", "unit", "regent", "peer", "the peer's figure", "ratio"}}
	for _, s := range suites {
		ours, theirs := s.measure(b, *runs)
		for i, c := range s.rows {
			tab.add(t, c.what, c.unit, ours[i].String(), c.peer, theirs[i].String(), fmt.Sprintf("%.2f", ours[i].median()/theirs[i].median()))
		}
	}
	var manyCommands series
	for range few(*runs) {
		_, failover := b.failOverMany(processApp, commandCount, false)
		manyCommands = append(manyCommands, millis(failover))
	}
	b.note(fmt.Sprintf("kill -9 of the owner of %d commands, until all run again", commandCount), "ms", manyCommands)
	b.note("floor: start of a bare process, without regent", "ms", inMS(b.spawns(3**runs)))
	b.note("floor: one synced write to a file", "ms", inMS(b.syncedWrites(3**runs)))
	b.note("a node starts a command in an idle helper process", "ms", inMS(commandStarts(t, *runs, true)))
	b.note("a node starts a command in a new process", "ms", inMS(commandStarts(t, *runs, false)))
	tab.write(t)
	for _, details := range b.details {
		details.write(t)
	}
	(&table{name: "machine", head: []string{"machine", "versions"}, rows: [][]string{{machine(), versions()}}}).write(t)
}

// worseMax is how much worse than the recorded ratio a new one may be.
const worseMax = 1.5

// A busy machine only makes figures worse. So the test takes regent's best figure, and repeats a suite that looks bad.
// It repeats that suite after all others, because a machine often stays slow for half a minute.
func TestRatiosHaveNotBecomeWorse(t *testing.T) {
	if !*quick {
		t.Skip("SKIPPED: measures for a minute: make bench-quick")
	}
	b, recorded := newFullLab(t), (&table{name: "peers"}).read(t)
	var first []map[string]float64
	for _, s := range suites {
		first = append(first, b.worseRatios(s, *runs, recorded))
	}
	for i, s := range suites {
		if len(first[i]) == 0 {
			continue
		}
		for what, ratio := range b.worseRatios(s, 3**runs, recorded) {
			if earlier, wasWorse := first[i][what]; wasWorse {
				t.Errorf("%s: the ratios %.2f and %.2f are both more than 50 %% above the recorded %s", what, earlier, ratio, recorded[what])
			}
		}
	}
}

// worseRatios measures a suite, and returns the ratios that are too far above the recorded ones.
func (b *lab) worseRatios(s suite, n int, recorded map[string]string) map[string]float64 {
	syscall.Sync() // otherwise regent's synced writes would wait for the files of earlier work
	worse := map[string]float64{}
	ours, theirs := s.measure(b, n)
	for i, c := range s.rows {
		was, err := strconv.ParseFloat(recorded[c.what], 64)
		if err != nil {
			b.t.Fatalf("docs/measurements.md has no ratio for %q. Run: make bench", c.what)
		}
		ratio := ours[i].least() / theirs[i].median()
		b.t.Logf("%s: %v %s, %s %v: ratio %.2f at best, recorded %.2f", c.what, ours[i], c.unit, c.peer, theirs[i], ratio, was)
		if ratio > worseMax*was {
			worse[c.what] = ratio
		}
	}
	return worse
}

// few returns how often a suite repeats a slow measurement.
func few(n int) int { return max(n/4, 1) }

type kind int

const (
	goApp kind = iota
	processApp
)

func failovers(k kind) func(*lab, int) (ours, theirs []series) {
	return func(b *lab, n int) (ours, theirs []series) {
		c := b.regent(k)
		ours = []series{inMS(c.measure(n, false, syscall.SIGKILL))}
		details := !*quick && k == processApp
		if details {
			b.note("floor: kill -9 of a node, until the kernel has ended it", "ms", inMS(c.ends))
			b.note("kill -9 of an owner that also leads the store, until the new process starts", "ms", inMS(c.measure((n+1)/2, true, syscall.SIGKILL)))
			b.note("takeover by command, until the new process starts", "ms", inMS(c.takeovers(n)))
			b.note("floor: one compare-and-set on three voters", "ms", inMS(c.writes(3*n)))
		}
		c.end()
		e := b.erlang(k, 1)
		defer e.end()
		theirs = []series{inMS(e.measure(n))}
		if details {
			b.note("kill -9 of a node of Erlang, until the kernel has ended it", "ms", inMS(e.ends))
		}
		return ours, theirs
	}
}

func stops(b *lab, n int) (ours, theirs []series) {
	c := b.regent(processApp)
	ours = []series{inMS(c.measure(n, false, syscall.SIGTERM))}
	c.end()
	e := b.etcd()
	defer e.end()
	return ours, []series{inMS(e.handOvers(n))}
}

func bootAndIdle(b *lab, n int) (ours, theirs []series) {
	ours, theirs = make([]series, 3), make([]series, 3)
	var etcdBoots series // no good for a ratio: the first election of etcd begins after a random time
	// One boot often takes twice as long as the next, so a few boots would say little.
	for i := range max(n/2, 1) {
		begin := time.Now()
		c := b.regent(processApp)
		ours[0] = append(ours[0], millis(c.stamps.after(0).at.Sub(begin)))
		e := b.etcd()
		etcdBoots = append(etcdBoots, millis(e.boot))
		begin = time.Now()
		erl := b.erlang(processApp, 1)
		theirs[0] = append(theirs[0], millis(erl.stamps.after(0).at.Sub(begin)))
		if i == 0 {
			costs := idleCosts(b.t, c.withWardens(), pidsOf(e.nodes), pidsOf(erl.nodes))
			ours[1], ours[2], theirs[1], theirs[2] = costs[0].cpu, costs[0].resident, costs[1].cpu, costs[1].resident
			b.note("node and warden, resident, with their shared pages counted once", "MB", costs[0].shared)
			b.note("node and warden, private memory", "MB", costs[0].private)
			b.note("etcd, private memory", "MB", costs[1].private)
			b.note("node of Erlang", "% of a core", costs[2].cpu)
			b.note("node of Erlang, resident", "MB", costs[2].resident)
		}
		c.end()
		e.end()
		erl.end()
	}
	b.note("first boot of three nodes of etcd", "ms", etcdBoots)
	if !*quick {
		c := b.cluster(processApp, "lease: 10s\n"+oneApp, "bench")
		b.note("node with `lease: 10s`", "% of a core", idleCosts(b.t, c.withWardens())[0].cpu)
		c.end()
		b.t.Run("servers", b.idleServers)
	}
	return ours, theirs
}

func machine() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	_, model, _ := strings.Cut(string(info), "model name")
	model, _, _ = strings.Cut(model, "\n")
	return fmt.Sprintf("%d cores, %s, %s", runtime.NumCPU(), strings.Trim(model, "\t :"), runtime.GOARCH)
}

func versions() string {
	otp, _ := exec.Command("erl", "-noinput", "-eval", `io:format("~s", [erlang:system_info(otp_release)]), halt()`).Output()
	etcd, _ := exec.Command("etcd", "--version").Output()
	first, _, _ := strings.Cut(string(etcd), "\n")
	return fmt.Sprintf("%s, nats-server %s, Erlang/OTP %s, etcd %s", runtime.Version(), server.VERSION, otp, strings.TrimPrefix(first, "etcd Version: "))
}
