package incident

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// faults says what is wrong with an estate of two apps.
type faults struct {
	isCut      bool // n3@h, whose notifier still reaches the receiver
	isLost     bool // n1@h; with both, there is no quorum
	hasFailed  bool // app0
	awaitsData bool // app1
	isFull     bool // the standby n2@h
	missesJob  bool // app1
}

func (f faults) status() *status.Document {
	e := newEstate(2)
	if f.isCut {
		e.node(2, status.NodeDown).apps(status.AppRunning, "n1@h")
	}
	if f.isLost {
		e.node(0, status.NodeDown).apps(status.AppRunning, "n3@h")
	}
	if f.hasFailed {
		e.Apps[0].State = status.AppFailed
		e.Apps[0].Node = ""
	}
	if f.awaitsData {
		e.Apps[1].State = status.AppWaiting
		e.Apps[1].Cause = status.CauseAwaitsData
		e.Apps[1].Node = ""
	}
	if f.isFull {
		e.each(fills(1))
	}
	if f.missesJob {
		failsJob(&e.Apps[1])
	}
	return e.Document
}

// badNight plays random faults and returns.
type badNight struct {
	*night
	random *rand.Rand
	faults faults
	cut    *Outage // of n3@h
	losses []string
	since  map[Key]time.Time // of the troubles that are there now
}

func (n *badNight) change() {
	f := &n.faults
	switches := []*bool{&f.isCut, &f.isLost, &f.hasFailed, &f.awaitsData, &f.isFull, &f.missesJob, &n.isDown}
	for _, isOn := range switches {
		if *isOn {
			*isOn = n.random.IntN(3) > 0
		} else {
			*isOn = n.random.IntN(8) == 0
		}
	}
	switch n.random.IntN(20) {
	case 0:
		n.book.Note(audit.Event{Type: audit.DoubleOwner, App: "app0"})
	case 1:
		n.watches[n.random.IntN(len(n.watches))] = Watch{} // a notifier restarts
	case 2, 3, 4:
		// A message lists only a few losses, so more than that must not wait together.
		if len(n.book.Facts) < linesMax {
			n.losses = append(n.losses, fmt.Sprintf("loss %d.", len(n.losses)))
			n.loses(n.losses[len(n.losses)-1])
		}
	}
}

func (n *badNight) play(span time.Duration) {
	d := n.faults.status()
	for end := n.now.Add(span); n.now.Before(end); {
		n.speakForTheCutMachine(d)
		n.lasts(d, LookEvery)
	}
	n.checkLasting(d, span)
}

func (n *badNight) speakForTheCutMachine(d *status.Document) {
	if n.faults.isCut && n.cut == nil {
		n.cut = NewOutage(n.now, &n.book, false)
	}
	switch {
	case n.cut == nil:
	case !n.faults.isCut && d.Quorum.OK:
		n.cut.End(&n.book, "h", n.now)
		n.cut = nil
	case !n.isDown:
		if m, ok := n.cut.Message(nil, n.now); ok {
			n.received = append(n.received, m.Notice("c", "h", n.now, true))
			n.cut.Sent(m)
		}
	}
}

// checkLasting finds each trouble that has lasted in an incident, of which the receiver knows at its level or a worse one.
func (n *badNight) checkLasting(d *status.Document, span time.Duration) {
	since := map[Key]time.Time{}
	defer func() { n.since = since }()
	if !d.Quorum.OK {
		return
	}
	for _, t := range explain.Troubles(d).Where(failsCheck) {
		for _, k := range keysOf(d, t) {
			since[k] = n.now.Add(-span)
			if first, ok := n.since[k]; ok {
				since[k] = first
			}
			limit := usual + forFailover // a warning waits until it is known whether clients are served
			if t.Kind.Severity() == trouble.Critical {
				limit = brief + 2*LookEvery
			}
			if n.now.Sub(since[k]) > limit && !n.isDown && t.Kind.Severity().Exceeds(n.levelOf(k)) {
				n.Fatalf("%+v has lasted since %v, and its level is %q at %v", t, since[k], n.levelOf(k), n.now)
			}
		}
	}
}

// levelOf returns the level of the last message about the incident of a trouble.
func (n *badNight) levelOf(k Key) (level trouble.Severity) {
	i := slices.IndexFunc(n.book.Open, func(in Incident) bool { return slices.Contains(in.keys(), k) })
	for _, m := range n.received {
		if i >= 0 && m.Incident == n.book.Open[i].ID && m.Type != notice.QuorumLost {
			level = m.Level
		}
	}
	return level
}

func (n *badNight) checkLosses() {
	for _, loss := range n.losses {
		tells := func(m notice.Notice) bool { return strings.Contains(m.Text, loss) }
		found := slices.DeleteFunc(slices.Clone(n.received), func(m notice.Notice) bool { return !tells(m) })
		if len(found) != 1 || found[0].Level != trouble.Warning || found[0].Type != audit.DataLost {
			n.Errorf("%s has come as %+v", loss, found)
		}
	}
}

// checkEnds allows a second end only if a machine without a quorum has spoken after the first one was posted.
func (n *badNight) checkEnds() {
	last := map[string]notice.Notice{}
	spokeAlone := map[string]time.Time{}
	ids := map[string]bool{}
	for _, m := range n.received {
		before := last[m.Incident]
		isReopened := spokeAlone[m.Incident].After(before.Time)
		switch {
		case m.Type == notice.QuorumLost:
			spokeAlone[m.Incident] = m.Time
		case ids[m.ID]:
			n.Errorf("the ID of %+v is not new", m)
		case before.Level == trouble.Resolved && !isReopened:
			n.Errorf("after the end %+v came %+v", before, m)
		}
		ids[m.ID] = true
		last[m.Incident] = m
	}
	for _, m := range last {
		isLoss := m.Type == audit.DataLost && m.ID == messageID(m.Incident, 1)
		if m.Level != trouble.Resolved && !isLoss {
			n.Errorf("%+v has no end", m)
		}
	}
}

func TestRandomFaultsAreSentAndEndOnce(t *testing.T) {
	spans := []time.Duration{5 * time.Second, 15 * time.Second, 25 * time.Second, 45 * time.Second, 90 * time.Second, 4 * time.Minute}
	for seed := range uint64(25) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			n := &badNight{night: newNight(t), random: rand.New(rand.NewPCG(seed, 0))}
			for range 40 {
				n.change()
				n.play(spans[n.random.IntN(len(spans))])
			}
			n.faults = faults{}
			n.isDown = false
			n.play(flapCalm + time.Minute)
			n.checkLosses()
			n.checkEnds()
			if len(n.received) == 0 || len(n.book.Open) > 0 {
				t.Errorf("after %d messages, these incidents are open: %+v", len(n.received), n.book.Open)
			}
		})
	}
}
