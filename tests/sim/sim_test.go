package sim

import (
	"bytes"
	"cmp"
	_ "embed"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

var (
	flagSeed     = flag.Uint64("seed", 0, "TestSeed: run this simulation, and tell it event by event with -v")
	flagAll      = flag.Bool("all", false, "TestSeed: tell heartbeats, ticks and renewals too")
	flagHours    = flag.Float64("hours", defaultHours, "simulated hours of a simulation")
	flagSeeds    = flag.Int("seeds", 0, "TestSim: how many simulations; 0: a fixed number, or as many as fit into -duration")
	flagFrom     = flag.Uint64("from", 1, "TestSim: the first seed")
	flagKeep     = flag.Bool("keep", false, "TestSim: go on after a failing simulation, and tell only its violation")
	flagDuration = flag.Duration("duration", 0, "TestSim: begin no simulation after this much real time")
	flagRehearse = flag.Bool("rehearse", false, "TestSim and TestSeed: operators also rehearse apps")
	flagSettings = flag.Bool("settings", false, "TestSim and TestSeed: the settings of the nodes differ at times, and get typos")
	flagStranded = flag.Bool("stranded", false, "TestSim and TestSeed: apps make state that nobody copies")
	flagApart    = flag.Bool("apart", false, "TestSim and TestSeed: the members of a group need only some of one another, and stop alone")
	flagCopies   = flag.Bool("copies", false, "TestSim and TestSeed: the apps write data, and the standbys copy it")
	flagKept     = flag.Bool("kept", false, "TestSim and TestSeed: like -copies, but regent keeps the copies in all seeds, not only in some")
)

// knobsByFlags is NewKnobs with the settings that no seed selects.
func knobsByFlags(seed uint64) *Knobs {
	if *flagApart {
		return withNeeds(seed)
	}
	if *flagStranded {
		return withStrandedState(seed)
	}
	if *flagSettings {
		return withSettings(seed)
	}
	if *flagKept || *flagCopies && seed%11 >= 7 {
		return withKeptCopies(seed)
	}
	if *flagRehearse {
		return withRehearsals(seed)
	}
	if *flagCopies {
		return withCopies(seed)
	}
	return NewKnobs(seed)
}

// TestMain lets the garbage collector run less often, since a simulation makes much garbage.
func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(m.Run())
}

// defaultHours is the length of a simulation. seedHours is the default length for the seeds in
// seeds.txt.
const (
	defaultHours = 10
	seedHours    = 3
)

// tailLines is how many lines of a failing simulation are shown, up to the violation.
const tailLines = 60

// seedsAlways lists seeds that failed in the past, one per line. A seed may be followed by the number of
// hours to simulate (default 3).
//
//go:embed seeds.txt
var seedsAlways string

// TestSeed replays one simulation.
func TestSeed(t *testing.T) {
	if *flagSeed == 0 {
		t.Skip("no -seed given; TestSim runs many")
	}
	var out io.Writer = io.Discard
	if testing.Verbose() {
		out = os.Stdout
	}
	k := knobsByFlags(*flagSeed)
	w := New(*flagSeed, k)
	fmt.Fprint(out, k.Describe())
	w.Trace(out, *flagAll)
	if v := w.Simulate(*flagHours); v != nil {
		t.Fatalf("seed %d at %v: %v", *flagSeed, w.Now(), v)
	}
	t.Logf("seed %d: %.1f h, hash %016x, %+v", *flagSeed, w.Now().Hours(), w.Hash(), w.Stats)
}

// TestSim runs the same seeds on every machine, unless it gets a -duration.
func TestSim(t *testing.T) {
	hours, seeds := *flagHours, 2
	if scope.Short(t) || raceDetector {
		hours, seeds = min(hours, 1), 10
	}
	began := time.Now()
	more := func(n int) bool {
		if *flagSeeds > 0 || *flagDuration == 0 {
			return n < cmp.Or(*flagSeeds, seeds)
		}
		return time.Since(began) < *flagDuration
	}
	s := simulateMany(t, *flagFrom, hours, more)
	took := time.Since(began)
	t.Logf("%d simulations, %.0f simulated hours in %.1f s: %.1f h/s, %d CPUs", s.simulations, s.hours, took.Seconds(), s.hours/took.Seconds(), runtime.GOMAXPROCS(0))
	t.Logf("%+v", s.stats)
	if s.simulations > 60 && !*flagCopies && !*flagKept && !*flagSettings && !*flagApart && !t.Failed() {
		demandEvents(t, &s.stats)
	}
}

// demandEvents fails the test if some kind of event never happened.
func demandEvents(t *testing.T, s *Stats) {
	t.Helper()
	for _, n := range []int{s.Faults, s.Starts, s.Failovers, s.Takeovers, s.Restarts, s.Freezes, s.Pauses, s.Buckets, s.Expired, s.Certified, s.Closed, s.Fenced, s.Unknown, s.Late, s.Calm, s.Commands,
		s.Wardens, s.WardenKills, s.WardenProofs, s.ProofMessages, s.SurvivingChildren, s.Abandoned, s.Leftovers, s.Sleeps, s.Rollbacks, s.Judged, s.Old, s.Outlasted, s.Twins, s.Iced, s.Thawed,
		s.Local, s.Switched, s.Loads, s.Refiled, s.NoCommand, s.Relisted, s.Unmarked,
	} {
		if n == 0 {
			t.Fatalf("something never happened: %+v", *s)
		}
	}
}

// TestSeeds repeats simulations that failed in the past.
func TestSeeds(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	for line := range strings.Lines(seedsAlways) {
		f := strings.Fields(line)
		if len(f) == 0 || strings.HasPrefix(f[0], "#") {
			continue
		}
		seed, err := strconv.ParseUint(f[0], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		hours := float64(seedHours)
		if len(f) > 1 {
			if hours, err = strconv.ParseFloat(f[1], 64); err != nil {
				t.Fatal(err)
			}
		}
		t.Run(f[0], func(t *testing.T) {
			if v := New(seed, NewKnobs(seed)).Simulate(hours); v != nil {
				t.Error(failure(seed, hours, NewKnobs))
			}
		})
	}
}

func TestSameSeedGivesTheSameSimulation(t *testing.T) {
	scope.Slow(t)
	for seed := range uint64(5) {
		a, b := New(seed+1, NewKnobs(seed+1)), New(seed+1, NewKnobs(seed+1))
		va, vb := a.Simulate(0.5), b.Simulate(0.5)
		if a.Hash() != b.Hash() || a.Stats != b.Stats || fmt.Sprint(va) != fmt.Sprint(vb) {
			t.Errorf("seed %d: two different simulations: %x %v, %x %v", seed+1, a.Hash(), va, b.Hash(), vb)
		}
	}
}

type many struct {
	simulations int
	hours       float64
	stats       Stats
}

// simulateMany runs simulations on every CPU, until one fails or the callback returns false.
func simulateMany(t *testing.T, from uint64, hours float64, more func(n int) bool) (sum many) {
	t.Helper()
	var next atomic.Int64
	var failed atomic.Bool
	var mu sync.Mutex
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for !failed.Load() {
				n := int(next.Add(1)) - 1
				if !more(n) {
					return
				}
				seed := from + uint64(n)
				w := New(seed, knobsByFlags(seed))
				v := w.Simulate(hours)
				mu.Lock()
				sum.simulations++
				sum.hours += w.Now().Hours()
				sum.stats.Add(w.Stats)
				mu.Unlock()
				switch {
				case v != nil && *flagKeep:
					t.Errorf("seed %d at %v: %v", seed, w.Now(), v)
				case v != nil:
					failed.Store(true)
					t.Error(failure(seed, hours, knobsByFlags))
				}
			}
		})
	}
	wg.Wait()
	return sum
}

// failure repeats a failing simulation and returns a report with its last events.
func failure(seed uint64, hours float64, knobs func(uint64) *Knobs) string {
	k := knobs(seed)
	w, tail := New(seed, k), &tail{}
	w.Trace(tail, false)
	v := w.Simulate(hours)
	flags := ""
	if hours != defaultHours {
		flags = fmt.Sprintf(" -hours=%g", hours)
	}
	switch {
	case k.Apart:
		flags += " -apart"
	case k.Stranded:
		flags += " -stranded"
	case k.Settings:
		flags += " -settings"
	case k.Kept:
		flags += " -kept"
	case k.Copies:
		flags += " -copies"
	case k.Rehearsals:
		flags += " -rehearse"
	}
	return fmt.Sprintf("seed %d at %v: %v\n%s%s\nreplay: go test ./tests/sim -run TestSeed$ -seed=%d%s -v", seed, w.Now(), v, k.Describe(), tail, seed, flags)
}

// tail keeps the last lines written to it.
type tail struct{ lines [tailLines][]byte }

func (l *tail) Write(p []byte) (int, error) {
	copy(l.lines[:], l.lines[1:])
	l.lines[tailLines-1] = bytes.Clone(p)
	return len(p), nil
}

func (l *tail) String() string { return string(bytes.Join(l.lines[:], nil)) }
