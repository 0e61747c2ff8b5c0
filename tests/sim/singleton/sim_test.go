package singleton

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

var (
	flagFrom     = flag.Uint64("from", 1, "the first seed")
	flagSeeds    = flag.Uint64("seeds", 200, "how many seeds; 0: until -duration is over")
	flagDuration = flag.Duration("duration", 0, "start no seed after this time")
	flagLog      = flag.Bool("log", false, "print each step")
)

const (
	rounds    = 12
	command   = "work"
	clocksOff = 20 * time.Second // how far the times of day differ, for jobs
)

func TestSim(t *testing.T) {
	began, n := time.Now(), uint64(0)
	for ; (n < *flagSeeds || *flagSeeds == 0) && (*flagDuration == 0 || time.Since(began) < *flagDuration); n++ {
		simulate(t, *flagFrom+n)
	}
	t.Logf("%d seeds", n)
}

func simulate(t *testing.T, seed uint64) {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), claims: map[policy.Nonce]bool{}}
	defer func() {
		if r := recover(); r != nil {
			t.Errorf("seed %d at %v: %v\nReplay: go test ./tests/sim/singleton -from=%d -seeds=1 -log", seed, w.now, r, seed)
			if _, ok := r.(violation); !ok {
				panic(r)
			}
			t.FailNow()
		}
	}()
	w.leases, w.forgets = []time.Duration{oneOf[time.Duration](w, 1, 3, 3, 3, 20) * time.Second}, w.chance(0.6)
	if !w.forgets && w.chance(0.5) { // a lost record is safe only if all leases are equal
		w.leases = append(w.leases, 2*w.leases[0])
	}
	if w.lease = slices.Max(w.leases); len(w.leases) == 1 && seed%3 == 0 {
		w.term = "first"
	}
	window, skew := clocksOff+4*w.lease, clocksOff
	switch w.IntN(5) {
	case 0:
		w.job = candidate.Job{Once: true, Retry: w.IntN(3), Window: window}
	case 1:
		w.job = candidate.Job{Skip: true, Window: window}
	default:
		skew, w.serverSlew = 0, []time.Duration{226, 226, 226, 0, -226}[seed%5]
	}
	w.loseBucket(0)
	for range rounds {
		if w.job == (candidate.Job{}) {
			w.serviceRound()
		} else {
			w.jobRound()
		}
	}
	if w.job == (candidate.Job{}) {
		w.deployRound()
	}
	if !w.restarted { // otherwise the audit rightly reports the epochs
		findings := audit.Check(w.events, nil, audit.Options{Skew: skew + w.lease/100}).Findings
		w.require(len(findings) == 0, "audit: %+v", findings)
	}
}

// storm schedules faults. All of them begin within three leases.
func (w *world) storm() {
	length := w.upTo(3 * w.lease)
	w.stormUntil, w.trouble = w.now+length, oneOf(w, 0, 0.03, 0.1, 0.3)
	w.disturb(length)
	for range w.IntN(8) {
		w.after(w.upTo(length), w.fault)
	}
}

func (w *world) fault() {
	if len(w.living) == 0 {
		return
	}
	p, d := oneOf(w, w.living...), w.upTo(oneOf(w, w.lease, 4*w.lease))
	if r := w.running; r != nil && !r.dead && w.chance(0.5) {
		p = r.process
	}
	if w.term != "" && w.chance(0.3) {
		w.losePower(w.IntN(oneOf(w, 4, 40)))
		if w.chance(0.5) {
			w.reconnect(0, w.living...)
		}
	}
	switch w.IntN(12) {
	case 0:
		w.kill(p, w.chance(0.5))
	case 1, 2:
		w.freeze(p, d)
	case 3, 4:
		w.log("%s is cut off for %v", p.Self, d)
		p.cutUntil = max(p.cutUntil, w.now+d)
		w.reconnect(d, p)
	case 5:
		w.log("NATS is down for %v", d/2)
		w.outageUntil = max(w.outageUntil, w.now+d/2)
		w.reconnect(d/2, w.living...)
	case 6:
		w.deliver(p, candidate.Stop{})
		if r := w.running; r != nil && r.process == p {
			w.disturb(d)
			w.after(d, func() { w.end(r, candidate.Failed) })
		}
	case 7, 8:
		w.spawn(oneOf(w, command, command, command, "other"), 0)
	case 9, 10:
		if w.forgets {
			w.loseBucket(oneOf(w, 0, d/4))
		}
	case 11:
		if w.forgets {
			w.damage()
		}
	}
}

// jobRound starts a job on several machines, as cron does. All candidates start within one window.
func (w *world) jobRound() {
	w.round = round{}
	calm := w.chance(0.2)
	if !calm {
		w.storm()
	}
	spread := oneOf(w, 0, w.lease, clocksOff)
	for range 2 + w.IntN(4) {
		late := w.upTo(min(spread, clocksOff))
		w.after(late, func() { w.spawn(command, -late) })
	}
	for w.pass(clocksOff); len(w.living) > 0 || !w.steady(); {
		w.pass(w.lease)
	}
	w.require(!calm || w.starts > 0, "job: it has not run")
	w.pass(w.job.Window + w.lease)
}

func (w *world) serviceRound() {
	for n := 2 + w.IntN(3); len(w.living) < n; w.pass(w.upTo(w.lease / 10)) {
		w.disturb(0)
		if len(w.living) == 0 {
			w.spawn(command, 0)
		} else {
			w.spawn(w.living[0].Command, 0)
		}
	}
	w.storm()
	if w.settle(w.takeoverMax()); w.chance(0.7) {
		return
	}
	w.settle(w.takeoverMax() + 2*helloEvery)
	for _, p := range w.living {
		w.require(p.Command == w.living[0].Command, "commands: two different ones remain")
	}
	switch {
	case len(w.living) < 2 || w.running == nil:
	case w.term != "" && w.chance(0.3):
		w.checkPowerFailure()
	case w.forgets && w.chance(0.5):
		w.checkLoss()
	default:
		w.checkHandOver()
	}
}

// checkLoss takes the record away from candidates that have no other fault.
func (w *world) checkLoss() {
	r, dies := w.running, w.chance(0.5)
	if dies {
		w.kill(r.process, false)
	}
	oneOf(w, w.damage, func() { w.loseBucket(0) })()
	w.pass(w.lease / 2)
	record := w.last().Record
	w.require(record != nil && record.Epoch >= w.highest, "epoch: a new candidate could not learn it")
	w.pass(w.lease)
	w.require(dies || w.running == r, "loss: the command was killed")
}

// checkPowerFailure makes the store lose the claim of an owner that is cut off. Only a new candidate reaches the store.
func (w *world) checkPowerFailure() {
	r := w.running
	for _, p := range w.living {
		p.cutUntil = w.now + 3*w.lease
	}
	w.reconnect(3*w.lease, w.living...)
	w.pass(w.lease / 10)
	claimed := slices.IndexFunc(w.versions, func(v version) bool { return v.Record != nil && v.Record.Epoch >= r.epoch })
	w.losePower(len(w.versions) - claimed)
	kept := cmp.Or(w.last().Record, &candidate.Record{})
	w.spawn(r.Command, 0)
	w.pass(w.takeoverMax())
	w.require(w.running != nil && w.running != r, "takeover: the new candidate does not run")
	w.require(w.running.epoch > r.epoch || kept.Owner != "" || r.epoch >= kept.Epoch+policy.EpochGap, "epoch: %d comes after the lost %d", w.running.epoch, r.epoch)
}

// checkHandOver ends the owner of candidates that have no other fault.
func (w *world) checkHandOver() {
	r, limit := w.running, time.Second
	standbys := slices.DeleteFunc(slices.Clone(w.living), func(p *process) bool { return p == r.process })
	slices.SortStableFunc(standbys, func(a, b *process) int { return cmp.Compare(b.Priority, a.Priority) })
	if len(standbys) > 1 && w.chance(0.5) {
		w.kill(standbys[0], false)
		standbys = standbys[1:]
	}
	w.disturb(0)
	switch w.IntN(3) {
	case 0:
		w.end(r, candidate.Succeeded)
	case 1:
		w.kill(r.process, true)
	case 2:
		w.kill(r.process, false)
		limit = r.Lease.TTL + 500*time.Millisecond
	}
	w.pass(limit)
	w.require(w.running != nil && w.running != r, "hand-over: nothing runs after %v", limit)
	next, best := w.running, standbys[0] // ages are measured with clocks that drift
	w.require(next.Priority == best.Priority && next.born-best.born < (w.now-best.born)/400, "order: %s runs instead of %s", next.Self, best.Self)
}
