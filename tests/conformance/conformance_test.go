//go:build linux

package conformance

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/scenario"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/port"
)

var (
	which    = flag.String("conformance", "", "play the scenarios that match one of these patterns (a,b*) on real nodes")
	together = flag.Int("together", 8, "play so many at once")
	verbose  = flag.Bool("traces", false, "print what was seen")
)

// TestConformance runs every scenario on the simulated state machine, on real regent nodes and on
// real Erlang nodes. It compares the traces.
func TestConformance(t *testing.T) {
	if *which == "" {
		t.Skip("SKIPPED: plays for minutes: make conformance")
	}
	all, err := scenario.Load("../internal/scenario/testdata")
	if err != nil {
		t.Fatal(err)
	}
	all = slices.DeleteFunc(all, func(s *scenario.Scenario) bool { return !chosen(t, s.Name) })
	if len(all) == 0 {
		t.Fatalf("no scenario matches %q", *which)
	}
	l := newLab(t)
	slots := make(chan struct{}, *together)
	t.Run("scenarios", func(t *testing.T) {
		for _, s := range all {
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				slots <- struct{}{}
				defer func() { <-slots }()
				l.play(t, s)
			})
		}
	})
	l.summary(t)
}

// chosen reports whether a scenario's name matches one of the comma-separated
// patterns in the -conformance flag.
func chosen(t *testing.T, name string) bool {
	t.Helper()
	return slices.ContainsFunc(strings.Split(*which, ","), func(pattern string) bool {
		ok, err := filepath.Match(pattern, name)
		if err != nil {
			t.Fatal(err)
		}
		return ok
	})
}

// lab holds the engines and counters that all scenarios share.
type lab struct {
	engines []scenario.Engine // engines with real nodes

	mu     sync.Mutex
	played map[string]int // number of scenarios by engine
	pairs  int            // expected differences
	again  int
	alone  sync.Mutex // makes retries of scenarios run one at a time
	failed int
	begin  time.Time

	starved atomic.Int64 // time of the last long stall of this process, which also runs the NATS server
}

// watch notices when this process gets no CPU time for too long.
func (l *lab) watch(ctx context.Context) {
	for last := time.Now(); ctx.Err() == nil; last = time.Now() {
		time.Sleep(100 * time.Millisecond)
		if time.Since(last) > 400*time.Millisecond {
			l.starved.Store(time.Now().UnixNano())
		}
	}
}

func newLab(t *testing.T) *lab {
	t.Helper()
	l := &lab{played: map[string]int{}, begin: time.Now()}
	go l.watch(t.Context())
	leftover.RemoveAfter(t)
	l.engines = append(l.engines, newRegent(t))
	if _, err := exec.LookPath("erl"); err == nil {
		e, err := newErlang(t.TempDir(), port.Free(t, 1)[0])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(e.end)
		l.engines = append(l.engines, e)
	}
	return l
}

// attemptsMax is how often a scenario is tried if it fails on a busy machine.
const attemptsMax = 4

// play runs one scenario on all engines and compares the traces. The real engines run at the same
// time. A failure is inconclusive if a process got no CPU time, or if Erlang's nodes raced or did
// not find each other at boot. Then play retries the scenario. Only one retry runs at a time.
func (l *lab) play(t *testing.T, s *scenario.Scenario) {
	virtual, err := scenario.Play(scenario.Virtual{T: t}, s)
	if err != nil {
		t.Error(err)
		l.count(s, nil, true)
		return
	}
	for try := 1; ; try++ {
		begin := time.Now()
		seen := l.all(s)
		failures, excuse := judge(s, virtual, seen)
		if time.Unix(0, l.starved.Load()).After(begin) {
			excuse = cmp.Or(excuse, "the test did not get the processor in time")
		}
		if len(failures) > 0 && excuse != "" && try < attemptsMax {
			t.Logf("played again: %s", excuse)
			l.mu.Lock()
			l.again++
			l.mu.Unlock()
			if try == 1 {
				l.alone.Lock()
				defer l.alone.Unlock()
			}
			continue
		}
		for _, f := range failures {
			t.Error(f)
		}
		for _, k := range seen {
			if *verbose {
				t.Logf("%s\n%s", k.Name(), k.trace)
			}
		}
		l.count(s, seen, t.Failed())
		return
	}
}

// all runs a scenario on the engines with real nodes.
func (l *lab) all(s *scenario.Scenario) []*keeper {
	var wg sync.WaitGroup
	var seen []*keeper
	for _, e := range l.engines {
		k := &keeper{Engine: e}
		seen = append(seen, k)
		wg.Go(func() { k.trace, k.err = scenario.Play(k, s) })
	}
	wg.Wait()
	return seen
}

// judge compares the traces. It returns the failures and, if they are inconclusive, the reason.
func judge(s *scenario.Scenario, virtual *scenario.Trace, seen []*keeper) (failures []string, excuse string) {
	traces := []*scenario.Trace{virtual}
	for _, k := range seen {
		if k.c != nil {
			excuse = cmp.Or(excuse, k.c.excuse())
		}
		if k.err != nil {
			failures = append(failures, fmt.Sprintf("%v\n%s", k.err, k.c.log()))
			if _, is := k.Engine.(*erlang); is {
				excuse = cmp.Or(excuse, "OTP came out otherwise: its nodes race where it has no rule")
			}
			continue
		}
		traces = append(traces, k.trace)
	}
	for i, a := range traces {
		for _, b := range traces[i+1:] {
			failures = append(failures, scenario.Differences(s, a, b)...)
		}
	}
	if len(failures) > 0 && seen[0].err == nil {
		failures = append(failures, seen[0].c.log()) // of regent: a difference alone does not say why
	}
	return failures, excuse
}

// keeper is one run of a scenario on one engine.
type keeper struct {
	scenario.Engine
	c     *cluster
	trace *scenario.Trace
	err   error
}

func (k *keeper) Begin(s *scenario.Scenario) (scenario.World, error) {
	w, err := k.Engine.Begin(s)
	if err == nil {
		k.c = w.(*cluster)
	}
	return w, err
}

func (l *lab) count(s *scenario.Scenario, seen []*keeper, failed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.played["machine"]++
	for _, k := range seen {
		l.played[k.Name()]++
	}
	if failed {
		l.failed++
	}
	for _, st := range s.Steps {
		if _, is := st.Expects(); is && st.Only == scenario.Regent {
			l.pairs++
		}
	}
}

// summary prints what was compared, and what was not.
func (l *lab) summary(t *testing.T) {
	names := []string{"machine", "regent", "Erlang/OTP"}
	var parts []string
	for _, n := range names {
		parts = append(parts, fmt.Sprintf("%s %d", n, l.played[n]))
	}
	fmt.Printf("conformance: scenarios played: %s; %d failed; differences asserted: %d; %d plays repeated; %.0f s\n",
		strings.Join(parts, ", "), l.failed, l.pairs, l.again, time.Since(l.begin).Seconds())
	if l.played["Erlang/OTP"] == 0 {
		fmt.Println("conformance: Erlang/OTP SKIPPED: no erl on PATH; the machine and regent were compared with each other; of the differences regent's side was asserted")
	}
}
