package data

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

var seeds = flag.Uint64("seeds", 500, "how many histories to simulate")

// directory has a stamp, and what no node can see: its real content.
type directory struct {
	stamp   appdata.Stamp
	tenure  int      // counts the changes of the owner up to this content; 0: empty, -1: other data
	claimed *machine // has stamped this content as its new owner, and has crashed
	minutes int      // for how long the app had run
}

type machine struct {
	name node.Name
	dir  directory
	skew time.Duration
}

type world struct {
	*rand.Rand
	t      *testing.T
	seed   uint64
	story  []string
	counts map[string]int

	isMount bool
	maxLag  int // minutes
	now     policy.Time
	epoch   policy.Epoch
	record  appdata.Record
	backup  appdata.Record

	machines []*machine
	holder   *machine // has the current data
	recorded int      // the minutes of the holder's last recorded stamp
	tenures  int
}

func TestDataIsNeitherLostNorRefused(t *testing.T) {
	counts := map[string]int{}
	for seed := range *seeds {
		w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), t: t, seed: seed, counts: counts, now: 1 << 40, maxLag: 5, tenures: 1}
		if w.isMount = seed%4 == 0; w.isMount {
			w.maxLag = 0
		}
		for _, name := range []node.Name{"a@h", "b@h", "c@h"} {
			w.machines = append(w.machines, &machine{name: name})
		}
		w.holder = w.any()
		w.holder.dir.tenure = 1
		if w.isMount { // no node can see another's disk, so the first start trusts its own
			w.start(w.holder, nil, false)
		}
		for range 60 {
			w.step()
		}
	}
	for _, what := range []string{"start", "start on a copy", "refusal", "crash before the record", "accepted", "store lost", "store set back"} {
		if counts[what] < int(*seeds)/2 {
			t.Errorf("too rare: %s, in %v", what, counts)
		}
	}
}

func (w *world) any() *machine { return w.machines[w.IntN(len(w.machines))] }

func (w *world) note(what string, m *machine) {
	w.counts[what]++
	w.story = append(w.story, fmt.Sprintf("%s: %s %+v\n", what, m.name, m.dir))
}

func (w *world) fail(format string, args ...any) {
	w.t.Fatalf("seed %d: %s\nrecord %+v\n%s", w.seed, fmt.Sprintf(format, args...), w.record, w.story[max(len(w.story)-12, 0):])
}

func (w *world) step() {
	switch m, n := w.any(), w.IntN(20); {
	case n < 10:
		up := slices.DeleteFunc(slices.Clone(w.machines), func(other *machine) bool { return other != m && w.IntN(2) == 0 })
		if w.mayClaim(m, up) {
			w.start(m, up, w.IntN(4) == 0)
		}
	case n < 13 && m != w.holder:
		w.copy(w.any(), m)
	case n == 13 && m != w.holder:
		if m.dir.tenure = 0; w.isMount || w.IntN(2) == 0 { // "rm -r *" leaves the stamp
			m.dir = directory{}
		}
		w.note("wiped", m)
	case n == 14 && m != w.holder && w.record.Dirs != nil:
		m.dir = directory{stamp: appdata.Stamp{ID: "other", Node: m.name, Since: w.epoch + 9, Start: w.epoch + 9, Age: 1}, tenure: -1}
		w.note("swapped", m)
	case n == 15:
		m.skew = time.Duration(w.IntN(48*60)-24*60) * time.Minute
	case n == 16:
		w.backup = w.record
	case n == 17 && w.record.Dirs != nil:
		w.accept(m)
	case n > 17 && w.record.Dirs != nil:
		w.loseStore(n == 18)
	}
	if w.record.Dirs != nil && !w.mayClaim(w.holder, nil) {
		w.fail("%s is refused, although it has the current data", w.holder.name)
	}
}

func (w *world) copy(from, to *machine) {
	to.dir = from.dir
	w.note("copy from "+string(from.name), to)
}

// found gives each machine another path.
func (w *world) found(m *machine) []appdata.Found {
	return []appdata.Found{{Name: "/" + string(m.name), Mount: w.isMount, MaxLag: time.Duration(w.maxLag) * time.Minute, Stamp: m.dir.stamp, Empty: m.dir.tenure == 0}}
}

func (w *world) report(m *machine) appdata.Report { return appdata.Judge(w.record, m.name, w.found(m)) }

func (w *world) mayClaim(m *machine, up []*machine) bool {
	var peers []appdata.Peer
	for _, other := range w.machines {
		if other != m && slices.Contains(up, other) {
			peers = append(peers, appdata.Peer{Node: other.name, Report: w.report(other)})
		} else if other != m {
			peers = append(peers, appdata.Peer{Node: other.name})
		}
	}
	state, _ := w.report(m).Among(peers)
	if state != appdata.Fit {
		w.note("refusal", m)
	}
	return state == appdata.Fit
}

// start also runs the app for a while.
func (w *world) start(m *machine, up []*machine, crashes bool) {
	var above policy.Epoch
	for _, other := range up {
		above = max(above, w.report(other).Start)
	}
	w.epoch++
	w.now = w.now.Add(time.Duration(w.IntN(30)) * time.Second)
	if w.IntN(10) == 0 {
		w.now = w.now.Add(time.Hour) // the app was stopped
	}
	start := appdata.Start{Node: m.name, Epoch: w.epoch, Above: above, Now: w.now.Add(m.skew), NewID: func() string { return fmt.Sprint(w.Uint64()) }, Unstamped: time.Minute}
	start.GivenUp.Holder = w.report(m).Holder // losses_test.go varies this
	entries, err := appdata.Begin(w.record, start, w.found(m))
	if err != nil {
		w.fail("%s has reported that it is fit, but: %v", m.name, err)
	}
	if current := w.holder.dir.tenure; w.record.Accepted == "" && (m.dir.tenure != current || w.recorded-m.dir.minutes > w.maxLag) {
		w.fail("%s starts on %+v, but the app has had %d owners and %d minutes", m.name, m.dir, current, w.recorded)
	}
	if lag := time.Duration(entries[0].Age - max(m.dir.stamp.Age, appdata.Renamed(w.record, w.found(m)).Dirs[w.found(m)[0].Name].Age)); lag > time.Minute {
		w.fail("the start on %s leaves all copies %v further behind", m.name, lag)
	}
	if entries[0].Since == entries[0].Start {
		w.record.Reserved = entries[0].Start
	}
	if m.dir.stamp = entries[0].Stamp; crashes {
		m.dir.claimed = m
		w.note("crash before the record", m)
		return
	}
	if m.dir.stamp.Since != w.holder.dir.stamp.Since || m != w.holder {
		w.tenures++
		for _, other := range w.machines {
			if other == m || other.dir.claimed == m && other.dir.tenure != 0 && other.dir.stamp.Since == m.dir.stamp.Since {
				other.dir.tenure, other.dir.claimed = w.tenures, nil
			}
		}
		w.counts["start on a copy"]++
	}
	w.holder, m.dir.claimed, m.dir.stamp.Bare = m, nil, false // the app fills an empty directory at once
	w.note("start", m)
	for save := true; save; {
		w.record, w.recorded = appdata.Record{Dirs: map[string]appdata.Entry{w.found(m)[0].Name: {Stamp: m.dir.stamp, Mount: w.isMount}}}, m.dir.minutes
		if to := w.any(); to != m && w.IntN(3) == 0 {
			w.copy(m, to)
			if w.report(to).State != appdata.Fit || w.report(to).Lag != 0 {
				w.fail("a new copy on %s is not current: %+v", to.name, w.report(to))
			}
		}
		if w.IntN(6) == 0 {
			return
		}
		w.now = w.now.Add(time.Minute)
		m.dir.minutes, m.dir.stamp = m.dir.minutes+1, m.dir.stamp.Later(w.now.Add(m.skew))
		save = w.IntN(10) > 0
	}
}

func (w *world) accept(m *machine) {
	w.record.Accepted = m.name
	for _, other := range w.machines {
		if w.mayClaim(other, w.machines) != (other == m) {
			w.fail("the data of %s is accepted, but the answer for %s is wrong", m.name, other.name)
		}
	}
	w.note("accepted", m)
	w.start(m, w.machines, false)
}

// loseStore is followed by a start. Without a record, only the other nodes can tell that data is old or foreign. So all nodes
// are up, none has foreign data or the stamp of a start that has crashed, and each sees the same disk of a mount.
func (w *world) loseStore(restores bool) {
	for _, m := range w.machines {
		if m.dir.stamp.ID != w.holder.dir.stamp.ID && m.dir != (directory{}) || m.dir.claimed != nil || w.isMount {
			w.copy(w.holder, m)
		}
	}
	if w.record, w.epoch = (appdata.Record{}), 0; restores {
		w.record, w.epoch = w.backup, w.holder.dir.stamp.Start+policy.RestoreGap
		w.note("store set back", w.holder)
	} else {
		w.note("store lost", w.holder)
	}
	for _, i := range w.Perm(len(w.machines)) {
		if w.mayClaim(w.machines[i], w.machines) {
			w.start(w.machines[i], w.machines, false)
			return
		}
	}
	w.fail("no node starts after the loss of the store")
}
