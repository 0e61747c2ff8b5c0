package incident

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

func (n *night) loses(detail string) {
	n.book.Note(audit.Event{Type: audit.DataLost, App: "app0", Node: "n2@h", From: "n1@h", Detail: detail})
}

func TestALossJustBeforeAnEndIsAWarning(t *testing.T) {
	n := newNight(t)
	n.lasts(newEstate(1).node(0, status.NodeDown).apps(status.AppRunning, "n2@h").Document, time.Minute)
	n.lasts(newEstate(1).Document, 10*time.Second)
	n.loses("the last 7 s")
	n.lasts(newEstate(1).Document, time.Minute)
	all := n.got("warning node_down", "ok resolved", "warning data_lost")
	if all[2].Incident == all[1].Incident {
		t.Errorf("the loss is part of an incident that has ended: %+v", all[2])
	}
}

func TestALossNamesAsideOnlyIfTheWritesGetThere(t *testing.T) {
	ownCopies := newEstate(1).each(func(a *status.App) {
		for i := range a.Candidates {
			a.Candidates[i].Copy = appdata.CopyReport{}
		}
	})
	for _, c := range []struct {
		cluster estate
		detail  string
		isAside bool
	}{
		{newEstate(1), "the last 7 s", true},
		{ownCopies, "the last 7 s", false},
		{newEstate(1), trouble.StayedBehind("n1@h", []string{"/var/lib/app"}), false},
	} {
		n := newNight(t)
		n.loses(c.detail)
		n.lasts(c.cluster.Document, time.Minute)
		text := n.got("warning data_lost")[0].Text
		if strings.Contains(text, "regent aside") != c.isAside || strings.Contains(text, "Look for the files on n1@h") == c.isAside {
			t.Error(text)
		}
	}
}

func TestAnAppThatWaitsForLostDataWakesAfterHalfAMinute(t *testing.T) {
	for _, waits := range []func(*status.App){
		func(a *status.App) { a.Cause = status.CauseAwaitsData },
		func(a *status.App) { a.Fault = fault.NoData },
	} {
		n := newNight(t)
		d := newEstate(1).node(0, status.NodeDown).apps(status.AppWaiting, "").each(waits).Document
		n.lasts(d, 30*time.Second)
		n.got()
		n.lasts(d, LookEvery)
		n.got("critical app_down")
	}
}

func TestAMachineThatWasCutOffEndsWhatNobodyElseEnds(t *testing.T) {
	for name, meanwhile := range map[string]func(*night){
		"a loss is sent": func(n *night) {
			n.loses("the last 7 s")
			n.lasts(newEstate(1).Document, time.Minute)
			n.got("warning data_lost")
		},
		"version 0.7.0 gives the ID to a loss": func(n *night) {
			n.book.takeID(n.now)
			n.lasts(newEstate(1).Document, time.Minute)
		},
		"the ID has ended before the machine could send": func(n *night) {
			n.lasts(newEstate(1).each(fills(1)).Document, 2*time.Minute)
			n.lasts(newEstate(1).Document, time.Minute)
			n.got("warning standby_full", "ok resolved")
		},
	} {
		n := newNight(t)
		cut := NewOutage(n.now, &n.book, false)
		meanwhile(n)
		page, _ := cut.Message(nil, n.now)
		cut.Sent(page)
		cut.End(&n.book, "h", n.now)
		n.lasts(newEstate(1).Document, time.Minute)
		if end := n.got("ok quorum_back")[0]; end.Incident != page.Incident {
			t.Errorf("%s: after %+v came %+v", name, page, end)
		}
	}
}

func TestAFullOutboxKeepsLossesAndTheEndOfAPage(t *testing.T) {
	n := newNight(t)
	n.lasts(newEstate(1).apps(status.AppFailed, "").Document, time.Minute)
	page := n.got("critical app_down")[0]
	n.isDown = true
	for range 2 {
		n.loses("the last 7 s")
		n.lasts(newEstate(1).apps(status.AppFailed, "").Document, time.Minute)
	}
	for range 2 * outboxMax {
		n.lasts(newEstate(1).Document, time.Minute)
		n.now = n.now.Add(flapTime)
		n.lasts(newEstate(1).each(fills(1)).Document, 2*time.Minute)
	}
	n.isDown = false
	n.lasts(newEstate(1).Document, LookEvery)
	if len(n.received) > outboxMax {
		t.Errorf("%d messages have waited", len(n.received))
	}
	n.received = slices.DeleteFunc(n.received, func(m notice.Notice) bool { return m.Type != audit.DataLost && m.Incident != page.Incident })
	n.got("warning data_lost", "warning data_lost", "ok resolved")
}

func TestAPageWithoutAnAnswerGetsAnEnd(t *testing.T) {
	n := newNight(t)
	cut := NewOutage(n.now, &n.book, false)
	n.now = n.now.Add(forElection)
	page, _ := cut.Message(nil, n.now)
	cut.MayHaveSent(page)
	if _, ok := cut.Message(nil, n.now); !ok {
		t.Error("the page is not sent again")
	}
	cut.End(&n.book, "h", n.now)
	n.lasts(newEstate(1).Document, time.Minute)
	if end := n.got("ok quorum_back")[0]; end.Incident != page.Incident {
		t.Errorf("after %+v came %+v", page, end)
	}
}
