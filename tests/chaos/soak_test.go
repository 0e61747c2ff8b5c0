//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/chaos/checkers"
	"github.com/regent/regent/tests/chaos/trace"
)

// soakPlan has four nodes, of which three are voters, and three apps.
var soakPlan = plan{
	nodes: 4, wired: true, apps: []string{"one", "two", "never"},
	yaml: func(app func(string) string) string {
		return `distributed:
  - {app: one, timeout: 0s, nodes: [node1@h1, [node2@h2, node3@h3], node4@h4]}
  - {app: two, timeout: 0s, nodes: [node2@h2, node3@h3, node1@h1]}
  - {app: never, timeout: 1s, nodes: [[node3@h3, node1@h1], node4@h4]}
apps:
  one: ` + app(", restart: {max: 1000}") + `
  two: ` + app(", restart: {max: 1000}") + `
  never: ` + app(", restart: {max: 1000}, takeover: never") + "\n"
	},
}

// soakBest says where each app must be when the cluster has settled. The app "never" may be
// anywhere.
var soakBest = map[string][]string{"one": {"node1@h1"}, "two": {"node2@h2"}, "never": nil}

// soakCells is the number of keys that the probers write. Several keys give
// enough writes to find, within an hour, a bug that affects one write in
// 100,000.
const soakCells = 6

// soakTimeout is the longest failover timeout in soakPlan.
const soakTimeout = time.Second

// TestSoak alternates between periods of random faults (storms) and periods in which the cluster
// must settle (calms).
func TestSoak(t *testing.T) {
	if *soakFor <= 0 {
		t.Skip("SKIPPED: breaks a cluster for as long as it is told, as root: make soak")
	}
	need(t)
	seed := *soakSeed
	if seed == 0 {
		seed = rand.Uint64N(1_000_000)
	}
	t.Logf("seed %d: make soak DURATION=%v SEED=%d", seed, *soakFor, seed)
	s := newSoak(t, seed)
	defer s.finish()
	for end := time.Now().Add(*soakFor); time.Now().Before(end) && !t.Failed(); {
		s.storm()
		s.calm()
	}
}

// soak is a cluster under repeated periods of random faults. The seed
// determines the faults, but not the timing of the cluster's reactions.
type soak struct {
	*cluster
	rnd     *rand.Rand
	probers [][]*prober // by key
	storms  int
	begun   time.Time
	counts  map[string]int
	undo    []undo
	broken  map[string]bool // rules whose violation was reported

	keeper  chan struct{} // closed to stop the goroutine that restarts nodes
	kept    sync.WaitGroup
	mu      sync.Mutex
	ends    map[int]int     // number of exits by code; -1: ended by a signal
	bereft  map[string]bool // instances whose host was frozen
	ops     [3]int
	longest time.Duration // longest time that the cluster needed to settle
}

// undo ends a fault at a given time.
type undo struct {
	at time.Time
	do func()
}

func newSoak(t *testing.T, seed uint64) *soak {
	s := &soak{
		cluster: newCluster(t, soakPlan), rnd: rand.New(rand.NewPCG(seed, 1)), begun: time.Now(),
		counts: map[string]int{}, broken: map[string]bool{}, keeper: make(chan struct{}), ends: map[int]int{},
		bereft: map[string]bool{},
	}
	s.grace = graceMax // some faults stall the store while a node still hears the others
	s.kept.Add(1)
	go s.supervise(rand.New(rand.NewPCG(seed, 2)))
	t.Cleanup(s.dismiss)
	return s
}

// between returns a random duration.
func (s *soak) between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.rnd.Int64N(int64(most-least)))
}

// supervise restarts nodes that have ended, as a supervisor would.
func (s *soak) supervise(rnd *rand.Rand) {
	defer s.kept.Done()
	due := map[*member]time.Time{}
	for {
		select {
		case <-s.keeper:
			return
		case <-time.After(20 * time.Millisecond):
		}
		for _, m := range s.nodes[1:] {
			at, waits := due[m]
			switch {
			case m.running():
			case !waits:
				due[m] = time.Now().Add(100*time.Millisecond + time.Duration(rnd.Int64N(int64(1900*time.Millisecond))))
				s.mu.Lock()
				s.ends[m.cmd.ProcessState.ExitCode()]++
				s.mu.Unlock()
			case time.Now().After(at):
				err := s.begin(m)
				if errors.Is(err, errFrozen) {
					continue // a supervisor on this host would be frozen, too
				}
				delete(due, m)
				if err != nil {
					s.t.Errorf("start %s again: %v", m.name, err)
				}
			}
		}
	}
}

func (s *soak) dismiss() {
	select {
	case <-s.keeper:
	default:
		close(s.keeper)
	}
	s.kept.Wait()
}

// storm applies random faults for a while.
func (s *soak) storm() {
	s.storms++
	s.probers = nil
	for cell := range soakCells {
		s.probers = append(s.probers, newProbers(s.t, s.cluster, fmt.Sprintf("chaos-%d-%d", s.storms, cell)))
	}
	for end := time.Now().Add(s.between(8*time.Second, 25*time.Second)); time.Now().Before(end); {
		s.strike()
		s.settleUntil(time.Now().Add(s.between(200*time.Millisecond, 4*time.Second)))
		s.tell(s.overlaps())
	}
}

// settleUntil sleeps until the given time. Meanwhile it ends each fault as
// scheduled.
func (s *soak) settleUntil(at time.Time) {
	for {
		next := at
		s.undo = slices.DeleteFunc(s.undo, func(u undo) bool {
			if time.Now().Before(u.at) {
				if u.at.Before(next) {
					next = u.at
				}
				return false
			}
			u.do()
			return true
		})
		if !time.Now().Before(at) {
			return
		}
		time.Sleep(time.Until(next))
	}
}

// later schedules the function that ends a fault, after a random delay.
func (s *soak) later(least, most time.Duration, do func()) {
	s.undo = append(s.undo, undo{time.Now().Add(s.between(least, most)), do})
}

// tell reports the first violation of each rule.
func (s *soak) tell(all []checkers.Violation) {
	for _, v := range all {
		if s.broken[v.Rule] {
			continue // one report per rule is enough
		}
		s.broken[v.Rule] = true
		s.t.Errorf("storm %d: %s", s.storms, v)
	}
}

func (s *soak) leaderAlone(in *trace.Instance) bool { return s.bereft[in.Instance] }

// overlaps checks the rules that must be true even while faults are active, and
// returns the violations.
func (s *soak) overlaps() []checkers.Violation {
	h := checkers.History{Instances: s.rec.instances(""), Now: trace.Now(), Leaders: s.leaderAlone}
	var all []checkers.Violation
	for _, o := range h.Together() {
		all = append(all, checkers.Violation{Rule: "I1", Detail: o.String()})
	}
	return append(all, h.Epochs()...)
}

// calm ends all faults. The cluster must settle, and the whole history must be correct.
func (s *soak) calm() {
	for _, u := range s.undo {
		u.do()
	}
	s.undo = nil
	if err := s.net.heal(); err != nil {
		s.t.Fatal(err)
	}
	healed := trace.Now()
	limit := s.bound(soakTimeout) + 3*time.Second // extra time for restarting a node
	for since := healed; trace.Now() < healed.Add(limit+5*time.Second) && trace.Now().Sub(since) < quiet; time.Sleep(20 * time.Millisecond) {
		if !s.rested() {
			since = trace.Now()
		}
	}
	h := s.history()
	h.Leaders = s.leaderAlone
	for app, best := range soakBest {
		took, all := h.Settle(app, healed, limit+s.lag.since(healed), best...)
		s.tell(all)
		s.longest = max(s.longest, took)
	}
	s.tell(h.Check())
	for _, probers := range s.probers {
		ops := history(probers)
		s.tell(checkers.Linear(ops, 30*time.Second))
		for _, op := range ops {
			s.ops[op.Outcome]++
		}
	}
	if s.t.Failed() {
		s.t.Log(s.story(h, trace.Now().Add(-time.Minute)))
		return
	}
	s.t.Log(s.summary(h))
}

// rested reports whether all nodes run, and each app runs once on the right node.
func (s *soak) rested() bool {
	for app, best := range soakBest {
		alive := s.rec.alive(app)
		if len(alive) != 1 || len(best) > 0 && !slices.Contains(best, alive[0].Node) {
			return false
		}
	}
	for _, m := range s.nodes[1:] {
		if !m.running() {
			return false
		}
	}
	return true
}

// summary returns the counts of the whole soak in one line.
func (s *soak) summary(h checkers.History) string {
	kinds := map[string]int{}
	for _, in := range h.Instances {
		kinds[in.Start]++
	}
	var worst time.Duration
	for app := range soakBest {
		for _, g := range h.Gaps(app) {
			worst = max(worst, g.Length)
		}
	}
	total := 0
	var faults []string
	for _, name := range slices.Sorted(maps.Keys(s.counts)) {
		total += s.counts[name]
		faults = append(faults, fmt.Sprintf("%s %d", name, s.counts[name]))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%v, %d storms, %d faults (%s), %d starts, %d failovers, %d takeovers, %d overlaps, nobody ran an app for at most %v, at rest after at most %v, compare-and-sets ok %d refused %d unknown %d, exits %v",
		time.Since(s.begun).Round(time.Second), s.storms, total, strings.Join(faults, ", "), len(h.Instances), kinds["failover"], kinds["takeover"],
		len(h.Together()), worst.Round(time.Millisecond), s.longest.Round(time.Millisecond), s.ops[trace.OK], s.ops[trace.Refused], s.ops[trace.Unknown], s.ends)
}

func (s *soak) finish() {
	s.dismiss()
	h := s.history()
	h.Leaders = s.leaderAlone
	fmt.Println("soak:", s.summary(h))
	s.close()
}

// frozen notes that a host is frozen. The kernel kills a frozen node and the first process of each
// of its apps. The apps' children survive, because the processes that would kill them are frozen
// too.
func (s *soak) frozen(m *member) {
	for _, in := range s.rec.alive("") {
		if in.Node == m.name {
			s.bereft[in.Instance] = true
		}
	}
}

// stop pauses processes for a while.
func (s *soak) stop(pids ...int) {
	send(syscall.SIGSTOP, pids...)
	s.later(200*time.Millisecond, 7*time.Second, func() { send(syscall.SIGCONT, pids...) })
}
