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

	"github.com/regent/regent/tests/internal/rig"
)

var (
	runs  = flag.Int("runs", 0, "measure so many failovers of each kind, and other things a few times")
	write = flag.Bool("write", false, "write the tables into the docs")
	quick = flag.Bool("quick", false, "only compare the ratios with those in tests/bench/results.md")
)

func measures(t *testing.T) {
	if *runs <= 0 || *quick {
		t.Skip("SKIPPED: measures for minutes: make bench")
	}
}

// comparison is a figure of regent, and the figure of a peer by which it is divided.
type comparison struct {
	what, unit, peer string
	place            place
}

// place says where the manual shows a comparison.
type place int

const (
	downtime      place = iota // among the downtimes, beside the peer's figure
	downtimeAlone              // the same, but only developers care about the peer's figure
	besidePeer                 // in the comparison with Erlang
	idleCost                   // in the table that idleVoters fills
)

// suite measures regent and its peer for some rows. The results have one series for each row.
type suite struct {
	name    string // for -run TestCompare/NAME
	rows    []comparison
	measure func(b *lab, n int) (ours, theirs []series)
}

var suites = []suite{
	{"kill", []comparison{{"kill -9 of the owner, until the new process starts", "ms", "Erlang", downtime}}, failovers(processApp)},
	{"details", nil, details},
	{"inside", []comparison{{"kill -9 of the owner, until an app inside the node runs again", "ms", "Erlang", besidePeer}}, failovers(goApp)},
	{"50-commands", []comparison{{"kill -9 of the owner of 50 commands, until the last starts", "ms", "their bare start", downtimeAlone}}, manyCommands(50)},
	{"300-commands", []comparison{{"kill -9 of the owner of 300 commands, until the last starts", "ms", "their bare start", downtimeAlone}}, manyCommands(300)},
	{"run", []comparison{{"kill -9 of `regent run` on nodes, until a standby's command starts", "ms", "kill -9 of a node", downtimeAlone}}, runFailovers},
	{"takeover", []comparison{{"start of `regent takeover`, until the new process starts", "ms", "the gap between the instances", downtime}}, takeovers},
	{"stop", []comparison{{"stop of the owner, until the new process starts", "ms", "etcd lock", downtime}}, stops},
	{"boot", []comparison{{"first boot of three nodes, until they work", "ms", "Erlang", besidePeer}}, boots},
	{"idle", []comparison{
		{"idle voter, CPU", "% of a core", "etcd", idleCost},
		{"idle voter, written by the process", "GB a day", "etcd", idleCost},
		{"idle voter, memory", "MB", "etcd", idleCost},
	}, idleVoters},
	{"1000-apps", []comparison{
		{"first boot, until 1000 apps inside the nodes run", "ms", "Erlang", besidePeer},
		{"kill -9 of their owner, until all 1000 run again", "ms", "Erlang", besidePeer},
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
	b, done := newFullLab(t), 0
	for _, s := range suites {
		t.Run(s.name, func(t *testing.T) {
			ours, theirs := s.measure(b.in(t), *runs)
			for i, c := range s.rows {
				b.report.compare(t, c, ours[i], theirs[i])
			}
			done++
		})
	}
	if done < len(suites) { // the tables would lose rows
		return
	}
	b.report.machine.add(t, machine(), versions())
	for _, tab := range b.report.tables() {
		tab.write(t)
	}
}

// worseMax is how much worse than the recorded ratio a new one may be.
const worseMax = 1.5

// A busy machine only makes figures worse. So the test takes regent's best figure, and repeats a suite that looks bad.
// It repeats that suite after all others, because a machine often stays slow for half a minute.
func TestRatiosHaveNotBecomeWorse(t *testing.T) {
	if !*quick {
		t.Skip("SKIPPED: measures for three minutes: make bench-quick")
	}
	b, recorded := newFullLab(t), newReport().ratios.read(t)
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
	if len(s.rows) == 0 {
		return nil
	}
	syscall.Sync() // otherwise regent's synced writes would wait for the files of earlier work
	worse := map[string]float64{}
	ours, theirs := s.measure(b, n)
	for i, c := range s.rows {
		if recorded[c.what] == noRatio {
			continue
		}
		was, err := strconv.ParseFloat(recorded[c.what], 64)
		if err != nil {
			b.t.Fatalf("tests/bench/results.md has no ratio for %q. Run: make bench", c.what)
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
	scheduledApp // a command that runs each minute
)

func failovers(k kind) func(*lab, int) (ours, theirs []series) {
	return func(b *lab, n int) (ours, theirs []series) {
		c := b.regent(k)
		ours = []series{inMS(c.measure(n, false, syscall.SIGKILL))}
		c.end()
		e := b.erlang(k, 1)
		defer e.end()
		theirs = []series{inMS(e.measure(n))}
		if k == processApp {
			b.noteFloor("kill -9 of a node, until the kernel has ended it", inMS(c.ends))
			b.noteFloor("the same for Erlang", inMS(e.ends))
		}
		if k == processApp && !*quick {
			_, withLogin := b.leastFailovers(1, n)
			b.noteFloor("a loop without a node kills one command, writes the proof and the claim, and starts it with its login files", withLogin)
		}
		return ours, theirs
	}
}

func takeovers(b *lab, n int) (ours, theirs []series) {
	c := b.regent(processApp)
	defer c.end()
	times, gaps := c.takeovers(n)
	var versions series
	for range n {
		begin := time.Now()
		rig.Check(b.t, c.command("version").Run())
		versions = append(versions, millis(time.Since(begin)))
	}
	b.noteFloor("`regent version`", versions)
	return []series{inMS(times)}, []series{inMS(gaps)}
}

// details measures the times that belong to no comparison.
func details(b *lab, n int) (_, _ []series) {
	c := b.regent(processApp)
	b.noteDowntime("kill -9 of an owner that also leads the store, until the new process starts", inMS(c.measure((n+1)/2, true, syscall.SIGKILL)))
	b.noteFloor("one compare-and-set on three voters", inMS(c.writes(3*n)))
	c.end()
	b.noteFloor("one synced write to a file", inMS(b.syncedWrites(3*n)))
	var starts series
	for range n {
		start := b.bareStart(1)
		starts = append(starts, millis(start))
	}
	b.noteFloor("start of a bare process, without regent", starts)
	return nil, nil
}

func stops(b *lab, n int) (ours, theirs []series) {
	c := b.regent(processApp)
	ours = []series{inMS(c.measure(n, false, syscall.SIGTERM))}
	c.end()
	e := b.etcd()
	defer e.end()
	return ours, []series{inMS(e.handOvers(n))}
}

func boots(b *lab, n int) (ours, theirs []series) {
	ours, theirs = make([]series, 1), make([]series, 1)
	for range max(n/2, 1) {
		begin := time.Now()
		c := b.regent(processApp)
		ours[0] = append(ours[0], millis(c.stamps.after(0).at.Sub(begin)))
		c.end()
		begin = time.Now()
		e := b.erlang(processApp, 1)
		theirs[0] = append(theirs[0], millis(e.stamps.after(0).at.Sub(begin)))
		e.end()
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
