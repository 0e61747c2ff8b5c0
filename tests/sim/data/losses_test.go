package data

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

const dirName = "/data"

var nodes = []node.Name{"a@h", "b@h", "c@h"}

// content is what a directory really has.
type content struct {
	writes []policy.Time
	ended  policy.Epoch // the start whose recorded end has left this content; 0: none
}

type files struct {
	content
	stamp appdata.Stamp
}

// ledger is a history in which each write counts. The clocks are right, and the store loses nothing.
type ledger struct {
	*rand.Rand
	t      *testing.T
	seed   uint64
	story  []string
	counts map[string]int

	shared bool
	now    policy.Time
	epoch  policy.Epoch
	record appdata.Record
	dirs   map[node.Name]*files

	holder node.Name
	latest content
	named  []policy.Time // the writes that a start has reported as lost
}

func TestEachLossNeedsConsentAndIsReported(t *testing.T) {
	counts := map[string]int{}
	for seed := range *seeds {
		l := &ledger{Rand: rand.New(rand.NewPCG(seed, 1)), t: t, seed: seed, counts: counts, now: 1 << 40, shared: seed%5 == 0, dirs: map[node.Name]*files{}}
		dir := &files{}
		for _, n := range nodes {
			if !l.shared {
				dir = &files{}
			}
			l.dirs[n] = dir
		}
		for range 60 {
			l.copy(l.any())
			l.start(l.any())
		}
	}
	for _, what := range []string{"refusal", "loss", "move without a loss", "undone", "final stamp", "accepted"} {
		if counts[what] < int(*seeds)/2 {
			t.Errorf("too rare: %s, in %v", what, counts)
		}
	}
	t.Log(counts)
}

func (l *ledger) any() node.Name { return nodes[l.IntN(len(nodes))] }

func (l *ledger) note(what string, n node.Name) {
	l.counts[what]++
	l.story = append(l.story, what+": "+string(n)+"\n")
}

func (l *ledger) fail(n node.Name, format string, args ...any) {
	l.t.Fatalf("seed %d: %s %s\nstamp %+v\nrecord %+v\n%s", l.seed, n, fmt.Sprintf(format, args...), l.dirs[n].stamp, l.record, l.story[max(len(l.story)-20, 0):])
}

func (l *ledger) tick() policy.Time {
	l.now = l.now.Add(time.Duration(1+l.IntN(20)) * time.Second)
	return l.now
}

func (l *ledger) found(n node.Name) []appdata.Found {
	return []appdata.Found{{Name: dirName, MaxLag: time.Hour, Stamp: l.dirs[n].stamp, Original: l.shared}}
}

// copy sometimes copies a directory to a standby.
func (l *ledger) copy(from node.Name) {
	if to := l.any(); to != l.holder && to != from && l.IntN(2) == 0 {
		*l.dirs[to] = *l.dirs[from]
		l.note("copy from "+string(from), to)
	}
}

func (l *ledger) isComplete(n node.Name) bool {
	return l.shared || n == l.holder || l.latest.ended != 0 && l.dirs[n].ended == l.latest.ended
}

func (l *ledger) start(n node.Name) {
	l.epoch++
	start := appdata.Start{Node: n, Epoch: l.epoch, Now: l.tick(), NewID: func() string { return "id" }, Unstamped: time.Minute}
	if l.IntN(4) > 0 {
		start.GivenUp.Holder = l.any()
	}
	if l.IntN(30) == 0 {
		l.record.Accepted = n
		l.note("accepted", n)
	}
	entries, err := appdata.Begin(l.record, start, l.found(n))
	report := appdata.Judge(l.record, n, l.found(n))
	if expected := report.State == appdata.Fit && (!report.Incomplete || start.GivenUp.Holder == l.holder); expected != (err == nil) {
		l.fail(n, "reports %+v, but its start says: %v", report, err)
	}
	if err != nil && l.isComplete(n) {
		l.fail(n, "has all writes, but: %v", err)
	} else if err != nil {
		l.note("refusal", n)
		return
	}
	l.checkLosses(start)
	if record, found := appdata.AsSeen(l.record, l.found(n)); l.IntN(3) == 0 && appdata.MayUndo(record, start, found[0]) {
		l.failToStart(n, entries[0].Stamp, appdata.Before{Entry: record.Dirs[dirName], Stamp: found[0].Stamp})
		return
	}
	l.run(n, entries[0].Stamp)
}

func (l *ledger) checkLosses(start appdata.Start) {
	n, accepted := start.Node, l.record.Accepted != ""
	lost := slices.DeleteFunc(slices.Clone(l.latest.writes), func(w policy.Time) bool { return slices.Contains(l.dirs[n].writes, w) })
	switch said := appdata.Losses(l.record, start, l.found(n)); {
	case l.isComplete(n) && len(said) > 0:
		l.fail(n, "has all writes, but reports %v", said)
	case len(lost) == 0 && n == l.holder:
	case len(lost) == 0:
		l.note("move without a loss", n)
	case !accepted && start.GivenUp.Holder != l.holder:
		l.fail(n, "loses %d writes, although it has not given up %s", len(lost), l.holder)
	case len(said) != 1 || said[0].Holder != l.holder:
		l.fail(n, "loses %d writes of %s, but reports %v", len(lost), l.holder, said)
	case !l.covers(said[0], lost):
		l.fail(n, "loses the writes at %d, but reports the span from %d to %d", lost, said[0].From, said[0].To)
	default:
		l.note("loss", n)
		l.named = append(l.named, lost...)
		l.counts["lost writes"] += len(lost)
	}
}

// covers reports whether a span has all lost writes. Accepted data may bring back writes that were reported as lost.
// If the operator then accepts other data, the span need not name them again.
func (l *ledger) covers(span appdata.Loss, lost []policy.Time) bool {
	return !slices.ContainsFunc(lost, func(w policy.Time) bool {
		isNamed := l.record.Accepted != "" && slices.Contains(l.named, w)
		return w > span.To || w < span.From && !isNamed
	})
}

func (l *ledger) save(n node.Name) {
	l.record.Dirs, l.record.Accepted = map[string]appdata.Entry{dirName: {Stamp: l.dirs[n].stamp}}, ""
}

func (l *ledger) stampFinal(n node.Name) {
	dir := l.dirs[n]
	dir.stamp = dir.stamp.Later(l.tick())
	dir.stamp = appdata.AtEnd(dir.stamp)
}

// failToStart is a start that writes nothing, and is undone.
func (l *ledger) failToStart(n node.Name, first appdata.Stamp, before appdata.Before) {
	isFit := func(n node.Name) bool { return appdata.Judge(l.record, n, l.found(n)).State == appdata.Fit }
	wereFit := slices.DeleteFunc(slices.Clone(nodes), func(n node.Name) bool { return !isFit(n) })
	l.dirs[n].stamp, l.dirs[n].ended = first, 0
	l.copy(n)
	l.stampFinal(n)
	l.save(n)
	l.copy(n)
	l.record = appdata.Undo(l.record, map[string]appdata.Before{dirName: before})
	l.note("undone", n)
	for _, other := range wereFit {
		if !isFit(other) {
			l.fail(other, "is outdated by a start that has changed nothing")
		}
	}
}

// run lets the app write, until it ends or its machine dies.
func (l *ledger) run(n node.Name, first appdata.Stamp) {
	dir := l.dirs[n]
	l.holder, dir.stamp, dir.ended = n, first, 0
	l.note("start", n)
	for {
		l.save(n)
		l.copy(n)
		dir.writes = append(slices.Clip(dir.writes), l.tick())
		if l.IntN(2) == 0 {
			break
		}
		dir.stamp = dir.stamp.Later(l.tick())
	}
	switch l.IntN(4) {
	case 0: // the machine dies
	case 1: // the store misses the final stamp
		l.stampFinal(n)
	default:
		l.stampFinal(n)
		l.save(n)
		dir.ended = l.epoch
		l.note("final stamp", n)
	}
	l.latest = dir.content
	l.copy(n)
}
