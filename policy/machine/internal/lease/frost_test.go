package lease

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestFreezeLeavesExternalServersTimeToRegroup(t *testing.T) {
	for _, c := range []struct {
		limit    time.Duration
		external bool
		want     time.Duration
	}{
		{time.Minute, false, 63 * time.Second},
		{time.Minute, true, 108 * time.Second},
		{5 * time.Second, true, 13 * time.Second},
	} {
		var f Frost
		l, now := State{terms: terms}, at(0).At
		f.Freeze(now, c.limit, c.external)
		f.Confirm()
		if kill, _ := l.KillsAt(now, f); kill.Sub(now) != c.want {
			t.Errorf("%+v: the app is killed after %v", c, kill.Sub(now))
		}
		l.NoteContact(now, Contact{Size: 3, Heard: 1, AreVoters: !c.external})
		l.headStart.cutOff = true
		rec := &policy.SessionRecord{}
		if ends := l.HeadStartEnds(rec, Peer{Renewed: now, Up: true, Limit: c.limit}); ends.Sub(now) != l.Of(rec)+c.want {
			t.Errorf("%+v: the owner's head start ends after %v", c, ends.Sub(now))
		}
	}
}

// The next renewal is due before the answer to the last one comes.
func TestOneFreshAnswerOfASlowStoreBeginsTheHeadStart(t *testing.T) {
	l, began := State{terms: terms}, at(0).At
	l.Begin(began, "s", 1)
	l.Renewed(began, Renewal{Sent: at(0), Rev: 1})
	l.NoteContact(began.Add(time.Second), Contact{Size: 3, Heard: 1, AreVoters: true})
	lost, back, most := Peer{Renewed: began, Heard: began, Limit: time.Minute}, began.Add(2*time.Second), Contact{Size: 3, Heard: 2, AreVoters: true}
	mustWait := func(when string) {
		l.NoteContact(back, most)
		if left := l.HeadStartEnds(&policy.SessionRecord{}, lost).Sub(back); left < time.Minute {
			t.Errorf("%s, the head start ends after %v", when, left)
		}
	}
	mustWait("without a store")
	l.SawRecord(&policy.SessionRecord{Session: "s"}, 2)
	mustWait("with a record from before the pause")
	l.Renewed(back, Renewal{Sent: at(0).add(terms.Renew), Rev: 2})
	mustWait("with an answer from before the pause")
	answered := back.Add(2 * terms.Renew)
	l.Renewed(answered, Renewal{Sent: at(0).add(back.Sub(began)), Rev: 3})
	l.NoteContact(answered, most)
	if left := l.HeadStartEnds(&policy.SessionRecord{}, lost).Sub(answered); left != 3*time.Second {
		t.Errorf("after an answer, the head start ends after %v", left)
	}
}

func TestLateRenewalOfASilentNodeDoesNotCostItsHeadStart(t *testing.T) {
	l, began := State{terms: terms}, at(0).At
	back := began.Add(30 * time.Second)
	l.NoteContact(began.Add(2*time.Second), Contact{Size: 3, Heard: 1, AreVoters: true})
	l.NoteContact(back, Contact{Size: 3, Heard: 2, AreVoters: true})
	late := Peer{Renewed: back.Add(time.Second), Heard: began.Add(time.Second), Limit: time.Minute}
	if ends := l.HeadStartEnds(&policy.SessionRecord{}, late); ends <= back {
		t.Errorf("a node that was last heard before the pause has no head start: %v", ends)
	}
	lost := Peer{Renewed: late.Renewed, Heard: late.Renewed, Limit: time.Minute}
	if ends := l.HeadStartEnds(&policy.SessionRecord{}, lost); ends != 0 {
		t.Errorf("a node that fell silent after the pause has a head start until %v", ends)
	}
}

// The short lease ends long before a renewal is overdue.
func TestHeadStartAfterAShortLeaseOnAnExternalNATS(t *testing.T) {
	l, began := State{terms: terms}, at(0).At
	l.Begin(began, "s", 1)
	l.Renewed(began, Renewal{Sent: at(0), Rev: 1})
	l.Lapse(began.Add(3*time.Second), "a pause")
	l.NoteContact(began.Add(3*time.Second), Contact{Size: 3, Heard: 1})
	back := began.Add(6 * time.Second)
	l.NoteContact(back, Contact{Size: 3, Heard: 2})
	owner := Peer{Renewed: began, Heard: began, Limit: time.Minute}
	if ends := l.HeadStartEnds(&policy.SessionRecord{}, owner); ends <= back {
		t.Errorf("the owner has no head start: %v", ends)
	}
}
