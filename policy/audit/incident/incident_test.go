package incident

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/troubled"
)

// night has three processes that share a Book, and the phone that gets their messages.
type night struct {
	*testing.T
	now      time.Time
	watches  [3]Watch
	book     Book
	outage   *Outage
	isDown   bool // the receiver
	received []notice.Notice
}

func newNight(t *testing.T) *night {
	now := time.Unix(1_800_000_000, 0)
	return &night{T: t, now: now, book: NewBook(now, notice.Position{})}
}

// lasts lets the cluster stay as it is.
func (n *night) lasts(d *status.Document, span time.Duration) {
	for end := n.now.Add(span); n.now.Before(end); n.now = n.now.Add(LookEvery) {
		if !d.Quorum.OK {
			n.lackQuorum(d)
			continue
		}
		if n.outage != nil {
			n.outage.End(&n.book, "h", n.now)
			n.outage = nil
		}
		for i := range n.watches {
			n.watches[i].Observe(d, n.now)
			n.watches[i].Decide(&n.book)
		}
		for m, number, ok := n.book.Next(); ok && !n.isDown; m, number, ok = n.book.Next() {
			n.received = append(n.received, m.Notice("c", "h", n.now, false))
			n.book.Sent(number)
		}
	}
	n.storeBook()
}

// storeBook shows that the Book needs nothing that the store would lose.
func (n *night) storeBook() {
	text, err := json.Marshal(n.book)
	n.book = Book{}
	if err != nil || json.Unmarshal(text, &n.book) != nil || len(text) > 400<<10 {
		n.Fatalf("the Book has %d bytes: %v", len(text), err)
	}
}

func (n *night) lackQuorum(d *status.Document) {
	if n.outage == nil {
		n.outage = NewOutage(n.now, &n.book, false)
	}
	if m, ok := n.outage.Message(d, n.now); ok && !n.isDown {
		n.received = append(n.received, m.Notice("c", "h", n.now, true))
		n.outage.Sent(m)
	}
}

// got compares the level and the type of the messages since the last call, and returns them.
func (n *night) got(want ...string) []notice.Notice {
	n.Helper()
	var got, texts []string
	for _, m := range n.received {
		got = append(got, fmt.Sprint(m.Level, " ", m.Type))
		texts = append(texts, m.Text)
	}
	if !slices.Equal(got, want) {
		n.Fatalf("got %q, want %q:\n%s", got, want, strings.Join(texts, "\n\n"))
	}
	all := n.received
	n.received = nil
	return all
}

func says(t *testing.T, m notice.Notice, firstLine ...string) {
	t.Helper()
	first, _, _ := strings.Cut(m.Text, "\n")
	for _, want := range firstLine {
		if !strings.Contains(first, want) {
			t.Errorf("the first line lacks %q:\n%s", want, m.Text)
		}
	}
}

func TestEachTroubleIsSentAndSoIsItsEnd(t *testing.T) {
	troubled.Walk(t, func(t *testing.T, d *status.Document, found trouble.Trouble) {
		n := newNight(t)
		n.lasts(troubled.Well(), time.Minute)
		n.lasts(d, 10*time.Second)
		n.lasts(troubled.Well(), time.Minute)
		n.got()

		n.lasts(d, patienceOfKind[found.Kind]+30*time.Minute)
		if (trouble.List{found}).AllWell() { // the check passes, but the example may have a worse trouble too
			if slices.ContainsFunc(n.received, func(m notice.Notice) bool { return m.Type == audit.EventType(found.Kind) }) {
				t.Errorf("a notice was sent: %+v", n.received)
			}
			return
		}
		if len(n.received) != 1 {
			t.Fatalf("got %+v", n.received)
		}
		begin := n.received[0]
		isToldOtherwise := found.Kind == trouble.LeaseEnds // the lost quorum
		if found.Kind.Severity().Exceeds(begin.Level) || !strings.Contains(begin.Text, found.Sentence()) && !isToldOtherwise {
			t.Errorf("for %+v came %+v", found, begin)
		}
		says(t, begin, strings.ToUpper(string(begin.Level)), "Clients ")

		n.lasts(troubled.Well(), time.Minute)
		if len(n.received) != 2 {
			t.Fatalf("got %+v", n.received)
		}
		if end := n.received[1]; end.Level != trouble.Resolved || end.Incident != begin.Incident || end.ID == begin.ID {
			t.Errorf("after %+v came %+v", begin, end)
		}
	})
}

// estate is a cluster whose apps all run on n1@h, and have copies on the other two nodes.
type estate struct{ *status.Document }

func newEstate(apps int) estate {
	d := troubled.Well()
	d.Apps = nil
	for i := range apps {
		d.Apps = append(d.Apps, status.App{Name: policy.App(fmt.Sprint("app", i)), Wanted: true, Nodes: [][]node.Name{{"n1@h"}, {"n2@h"}, {"n3@h"}}})
	}
	return estate{d}.apps(status.AppRunning, "n1@h")
}

func (e estate) apps(state status.AppState, on node.Name) estate {
	for i := range e.Apps {
		a := &e.Apps[i]
		a.State = state
		a.Node = on
		a.Candidates = nil
		for _, n := range e.Nodes {
			c := status.Candidate{Node: n.Name, Standing: status.StandingPriority, Copy: appdata.CopyReport{Every: policy.Duration(time.Minute)}}
			if n.State != status.NodeUp {
				c.Standing = status.StandingAbsent
			}
			a.Candidates = append(a.Candidates, c)
		}
	}
	return e
}

func (e estate) node(i int, state status.NodeState) estate {
	e.Nodes[i].State = state
	e.Quorum.Up = e.NodesWhere(func(n status.Node) bool { return n.State.Alive() })
	e.Quorum.OK = len(e.Quorum.Up) >= 2
	return e
}

func (e estate) drained(i int) estate {
	e.Nodes[i].Drained = true
	e.Nodes[i].Drain = &policy.Order{Verb: policy.OrderDrain, Name: string(e.Nodes[i].Name)}
	return e
}

func (e estate) each(change func(*status.App)) estate {
	for i := range e.Apps {
		change(&e.Apps[i])
	}
	return e
}

// pullPlug loses n1@h, and returns the cluster after the failover.
func (n *night) pullPlug(apps int, start time.Duration) estate {
	n.lasts(newEstate(apps).Document, 10*time.Second)
	n.lasts(newEstate(apps).node(0, status.NodeSuspect).apps(status.AppFailingOver, "").Document, 5*time.Second)
	e := newEstate(apps).node(0, status.NodeDown).apps(status.AppStarting, "n2@h").each(func(a *status.App) {
		a.From = "n1@h"
		a.StartType = policy.StartFailover
		a.Since = policy.TimeOf(n.now)
		n.book.Note(audit.Event{Type: audit.DataLost, App: a.Name, Node: "n2@h", From: "n1@h", Detail: "the last 7 s"})
	})
	n.lasts(e.Document, start)
	return e.apps(status.AppRunning, "n2@h")
}

func (n *night) plugIn(apps int) {
	n.lasts(newEstate(apps).node(0, status.NodeSyncing).apps(status.AppRunning, "n2@h").Document, 10*time.Second)
	catchesUp := func(a *status.App) { a.Candidates[0].Standing = status.StandingNoData }
	n.lasts(newEstate(apps).apps(status.AppRunning, "n2@h").each(catchesUp).Document, 10*time.Minute)
	n.lasts(newEstate(apps).apps(status.AppStarting, "n1@h").Document, 3*time.Minute)
	n.lasts(newEstate(apps).Document, 20*time.Minute)
}

func TestAPulledPlugIsOneIncident(t *testing.T) {
	for _, apps := range []int{5, 30} {
		n := newNight(t)
		n.lasts(n.pullPlug(apps, time.Minute).Document, 20*time.Minute)
		all := n.got("warning data_lost", "warning node_down")
		says(t, all[0], "WARNING", "app0, app1", "may miss their last writes", "regent aside")
		says(t, all[1], "WARNING", "app0, app1", "served again", "n1@h is down. Start regent there")
		for _, m := range all {
			if len(m.Text) > 1000 {
				t.Errorf("the message has %d bytes", len(m.Text))
			}
		}
		n.plugIn(apps)
		says(t, n.got("ok resolved")[0], "n1@h is down", "All is well")
	}
}

func TestTheBookOfALargeClusterFitsTheStore(t *testing.T) {
	n := newNight(t)
	n.isDown = true
	n.lasts(n.pullPlug(300, 5*time.Second).each(fills(2)).Document, 30*time.Second)
	if len(n.book.Outbox) != 2 {
		t.Errorf("%d messages wait", len(n.book.Outbox))
	}
}

func TestASlowFailoverWakesOnce(t *testing.T) {
	n := newNight(t)
	n.lasts(n.pullPlug(5, 5*time.Minute).Document, 20*time.Minute)
	n.plugIn(5)
	all := n.got("warning data_lost", "critical app_down", "warning node_down", "ok resolved")
	says(t, all[1], "CRITICAL", "Clients can't use app0, app1, app2, app3, app4", "See: regent why app0")
	says(t, all[2], "served again")
}

func TestLostDataIsSentAlthoughTheMachineIsBackAtOnce(t *testing.T) {
	n := newNight(t)
	n.pullPlug(5, 5*time.Second)
	n.lasts(newEstate(5).Document, time.Hour)
	says(t, n.got("warning data_lost")[0], "app0, app1, app2, app3, app4", "regent aside")
}

func TestTwoOwnersAreSentAtOnce(t *testing.T) {
	n := newNight(t)
	for _, by := range []node.Name{"n1@h", "n2@h"} {
		n.book.Note(audit.Event{Type: audit.DoubleOwner, App: "web", Node: by})
	}
	n.lasts(troubled.Well(), time.Second)
	alarm := n.got("critical double_owner")[0]
	says(t, alarm, "regent verify")
	if len(n.book.Open) > 0 {
		t.Errorf("version 0.7.0 would say that these are over: %+v", n.book.Open)
	}

	n.lasts(troubled.Well(), 10*time.Minute)
	n.book.Note(audit.Event{Type: audit.DoubleOwner, App: "web"})
	n.lasts(troubled.Well(), 10*time.Minute)
	n.got("critical double_owner")
	n.lasts(troubled.Well(), 10*time.Minute)
	if end := n.got("ok resolved")[0]; end.Incident != alarm.Incident {
		t.Errorf("after %+v came %+v", alarm, end)
	}
}

// patch drains a node, and reboots it.
func (n *night) patch(i int, away time.Duration) {
	other := node.Name(fmt.Sprintf("n%d@h", (i+1)%3+1))
	n.lasts(newEstate(5).drained(i).apps(status.AppStarting, other).Document, 4*time.Minute)
	n.lasts(newEstate(5).drained(i).apps(status.AppRunning, other).Document, 20*time.Minute)
	n.lasts(newEstate(5).drained(i).node(i, status.NodeLeft).apps(status.AppRunning, other).Document, away)
	n.lasts(newEstate(5).drained(i).node(i, status.NodeSyncing).apps(status.AppRunning, other).Document, time.Minute)
	isBehind := func(a *status.App) { a.Candidates[i].LagMS = new(time.Hour.Milliseconds()) }
	n.lasts(newEstate(5).apps(status.AppRunning, other).each(isBehind).Document, 90*time.Second)
	n.lasts(newEstate(5).apps(status.AppStarting, "n1@h").Document, 4*time.Minute)
	n.lasts(newEstate(5).Document, time.Minute)
}

func TestAPatchDayIsSilentUnlessItGoesWrong(t *testing.T) {
	n := newNight(t)
	for i := range 3 {
		n.patch(i, 10*time.Minute)
	}
	n.lasts(newEstate(5).node(2, status.NodeLeft).apps(status.AppRunning, "n1@h").Document, 2*time.Minute) // a reboot without a drain
	n.lasts(newEstate(5).Document, time.Hour)
	n.got()

	n.patch(0, time.Hour)
	n.got("warning node_down", "ok resolved")

	n.lasts(newEstate(5).drained(0).apps(status.AppStarting, "n2@h").Document, time.Minute)
	n.lasts(newEstate(5).drained(0).apps(status.AppFailed, "").Document, time.Minute)
	n.got("critical app_down")
	n.lasts(newEstate(5).drained(0).apps(status.AppRunning, "n2@h").Document, time.Minute)
	n.got("ok resolved")
}

func fills(standbys ...int) func(*status.App) {
	return func(a *status.App) {
		for _, i := range standbys {
			a.Candidates[i].Copy.Failure = appdata.Full
		}
	}
}

func TestFullDisksAreOneIncident(t *testing.T) {
	n := newNight(t)
	e := newEstate(5)
	for i := range e.Apps { // each app notices it with its next copy
		fills(1, 2)(&e.Apps[i])
		n.lasts(e.Document, 10*time.Minute)
	}
	says(t, n.got("warning standby_full")[0], "Clients notice nothing", "n2@h is full", "Free some space")
	n.lasts(newEstate(5).Document, time.Minute)
	n.got("ok resolved")
}

func TestAnOpenIncidentHidesNoOtherTrouble(t *testing.T) {
	n := newNight(t)
	e := n.pullPlug(2, time.Second)
	n.lasts(e.Document, time.Minute)
	n.got("warning node_down", "warning data_lost")

	failsJob(&e.Apps[0]) // it looks like a consequence
	n.lasts(e.Document, 10*time.Minute)
	n.got()
	n.lasts(e.Document, 10*time.Minute)
	if m := n.got("warning node_down")[0]; !strings.Contains(m.Text, "regent trigger app0") {
		t.Errorf("the job is missing:\n%s", m.Text)
	}

	failsJob(&e.Apps[1])
	n.lasts(e.Document, 2*time.Minute)
	n.got("warning job_failed")

	n.lasts(newEstate(2).each(failsJob).Document, time.Hour)
	if m := n.got("warning job_failed")[0]; !strings.Contains(m.Text, "This has ended: n1@h is down") {
		t.Errorf("the return is missing:\n%s", m.Text)
	}
	n.lasts(newEstate(2).Document, time.Minute)
	n.got("ok resolved", "ok resolved")
}

func TestACrashLoopIsOneIncident(t *testing.T) {
	n := newNight(t)
	crashed := func(a *status.App) { a.Restarts = 3 }
	for range 100 {
		n.lasts(newEstate(1).apps(status.AppStarting, "n1@h").each(crashed).Document, 25*time.Second)
		n.lasts(newEstate(1).each(crashed).Document, 10*time.Second)
		n.lasts(newEstate(1).apps(status.AppBackoff, "").each(crashed).Document, 25*time.Second)
	}
	n.lasts(newEstate(1).Document, time.Minute)
	n.got("critical app_down", "ok resolved")
}

func TestATroubleThatComesAndGoesSettles(t *testing.T) {
	n := newNight(t)
	for range 50 {
		n.lasts(newEstate(1).each(fills(1)).Document, 2*time.Minute)
		n.lasts(newEstate(1).Document, 2*time.Minute)
	}
	n.lasts(newEstate(1).Document, time.Hour)
	n.got(slices.Repeat([]string{"warning standby_full", "ok resolved"}, 3)...)
}

func TestARestartOfAllSendersRepeatsNothing(t *testing.T) {
	n := newNight(t)
	e := newEstate(1).each(fills(1))
	n.lasts(e.Document, time.Hour)
	n.watches = [3]Watch{}
	n.lasts(e.Document, time.Hour)
	n.watches = [3]Watch{}
	n.lasts(newEstate(1).Document, time.Minute)
	n.got("warning standby_full", "ok resolved")
}

func TestNobodyGetsUpForWhatIsOver(t *testing.T) {
	n := newNight(t)
	n.isDown = true
	for range outboxMax {
		n.lasts(newEstate(1).apps(status.AppFailed, "").Document, time.Minute)
		n.lasts(newEstate(1).Document, time.Minute)
		n.now = n.now.Add(flapTime)
	}
	n.lasts(newEstate(1).apps(status.AppFailed, "").Document, time.Minute)
	n.isDown = false
	n.lasts(newEstate(1).apps(status.AppFailed, "").Document, time.Minute)
	critical := slices.DeleteFunc(slices.Clone(n.received), func(m notice.Notice) bool { return m.Level != trouble.Critical })
	if len(n.received) > outboxMax || n.received[1].Type != notice.EventsLost || len(critical) != 1 || critical[0] != n.received[len(n.received)-1] {
		t.Errorf("of %d messages, these are critical: %+v", len(n.received), critical)
	}
}

func TestAMachineThatIsCutOffAddsOneMessage(t *testing.T) {
	for _, canSend := range []bool{true, false} {
		n := newNight(t)
		cut := NewOutage(n.now, &n.book, false)
		n.lasts(newEstate(1).node(2, status.NodeDown).Document, time.Hour)
		incident := n.got("warning node_down")[0].Incident
		if m, ok := cut.Message(nil, n.now); !ok || m.Incident != incident {
			t.Errorf("the others have the incident %s, and the machine says %+v", incident, m)
		} else if canSend {
			cut.Sent(m)
		}
		cut.End(&n.book, "h", n.now)
		n.lasts(newEstate(1).Document, time.Minute)
		n.got("ok resolved")
	}
}

func TestAStallWakesOnlyWhenAppsStop(t *testing.T) {
	n := newNight(t)
	e := newEstate(1)
	e.Quorum.OK = false
	e.Quorum.Stall = &status.Stall{ForMS: 20_000, LeftMS: 40_000}
	n.lasts(e.Document, 40*time.Second)
	e.Quorum.Stall.LeftMS = 0
	n.lasts(e.Document, time.Hour)
	n.lasts(newEstate(1).Document, time.Minute)
	n.got("warning quorum_lost", "critical quorum_lost", "ok quorum_back")
}

func failsJob(a *status.App) { a.Job = &status.Job{Trouble: job.Result{Outcome: job.Missed}} }

func TestATroubleThatComesAgainBesideAnOpenIncidentIsSent(t *testing.T) {
	lost := func() estate { return newEstate(1).node(2, status.NodeDown).apps(status.AppRunning, "n1@h") }
	n := newNight(t)
	n.lasts(lost().each(failsJob).Document, 10*time.Minute)
	n.lasts(newEstate(1).each(failsJob).Document, time.Hour)
	n.got("warning node_down", "warning job_failed")
	n.lasts(newEstate(1).each(failsJob).each(fills(2)).Document, time.Hour)
	n.lasts(newEstate(1).each(failsJob).Document, time.Hour)
	n.got("warning standby_full", "ok resolved")
	n.lasts(lost().each(failsJob).Document, time.Hour)
	n.got("warning node_down")

	n = newNight(t)
	both := newEstate(2).apps(status.AppFailed, "")
	one := newEstate(2).apps(status.AppFailed, "")
	one.Apps[1] = newEstate(2).Apps[1]
	n.lasts(both.Document, 5*time.Minute)
	n.lasts(one.Document, time.Hour)
	n.got("critical app_down")
	n.lasts(both.Document, time.Minute)
	says(t, n.got("critical app_down")[0], "can't use app1")
}

func TestAGapInTheStatusesMakesNoTroubleOlder(t *testing.T) {
	starts := newEstate(1).apps(status.AppStarting, "n2@h").Document
	n := newNight(t)
	n.lasts(starts, 5*time.Second)
	n.lasts(newEstate(1).Document, 11*time.Minute)
	n.now = n.now.Add(15 * time.Second)
	n.lasts(starts, 5*time.Second)
	n.lasts(newEstate(1).Document, time.Minute)
	n.got()

	n.lasts(newEstate(1).node(0, status.NodeSuspect).apps(status.AppFailingOver, "").Document, 5*time.Second)
	n.lasts(newEstate(1).node(0, status.NodeDown).node(1, status.NodeDown).Document, 10*time.Minute)
	n.lasts(starts, 5*time.Second)
	n.lasts(newEstate(1).Document, time.Minute)
	n.got("critical quorum_lost", "ok quorum_back")
}

func TestEachOutageThatWasSentGetsOneEnd(t *testing.T) {
	n := newNight(t)
	all := []*Outage{NewOutage(n.now, nil, false), NewOutage(n.now, &n.book, false), NewOutage(n.now, &n.book, false)}
	n.now = n.now.Add(time.Hour)
	for _, o := range all {
		m, _ := o.Message(nil, n.now)
		o.Sent(m)
	}
	for _, o := range all {
		o.End(&n.book, "h", n.now)
	}
	n.lasts(newEstate(1).Document, time.Minute)
	if ends := n.got("ok quorum_back", "ok quorum_back"); ends[0].Incident != all[0].ID || ends[1].Incident != all[1].ID {
		t.Errorf("the ends are %+v", ends)
	}
}

func TestADrainedMachineMayBeCutOffForAMoment(t *testing.T) {
	n := newNight(t)
	n.lasts(newEstate(1).drained(1).Document, time.Minute)
	n.lasts(newEstate(1).drained(2).Document, 10*time.Second)
	for name, want := range map[node.Name]bool{"n2@h": true, "n3@h": false} {
		o := NewOutage(n.now, &n.book, n.watches[0].IsDrained([]node.Name{name}))
		if _, got := o.Message(nil, n.now.Add(time.Minute)); got != want {
			t.Errorf("%s sends: %v", name, got)
		}
	}
}

func TestTheLossOfAFurtherNotifierEndsNothing(t *testing.T) {
	with := func(count int) *status.Document {
		e := newEstate(1)
		for i := range e.Nodes {
			e.Nodes[i].Monitoring.Notifier = status.PresenceOf(i < count)
		}
		return e.Document
	}
	n := newNight(t)
	n.lasts(with(2), time.Hour)
	n.lasts(with(1), time.Hour)
	n.got("warning no_notifier")
	n.lasts(with(3), time.Minute)
	n.got("ok resolved")
}

func TestAReceiverForOneMemberGetsTheLossOfItsGroup(t *testing.T) {
	e := newEstate(3)
	e.Apps[1].Together = []policy.App{"app0", "app1"}
	w := Watch{App: "app1"}
	w.Observe(e.Document, time.Time{})
	for app, want := range map[policy.App]bool{"app0": true, "app1": true, "app2": false} {
		if w.Concerns(audit.Event{Type: audit.DataLost, App: app}) != want {
			t.Errorf("the loss of %s counts: %v", app, !want)
		}
	}
}

func TestAReceiverHearsOfAnotherOneThatFailsButNotOfItself(t *testing.T) {
	refused := newEstate(1)
	refused.Nodes[1].Monitoring.Refusal = status.Refusal{Host: "h", Error: "exit status 1"}
	n := newNight(t)
	n.isDown = true
	n.lasts(newEstate(1).each(fills(1)).Document, 2*time.Minute)
	n.lasts(refused.Document, time.Hour)
	n.isDown = false
	n.lasts(refused.Document, 15*time.Second) // the nodes learn a little later that the receiver is back
	n.lasts(newEstate(1).Document, 5*time.Minute)
	n.got("warning standby_full", "ok resolved")

	n.lasts(refused.Document, time.Hour)
	n.lasts(newEstate(1).Document, time.Minute)
	n.got("warning receiver_fails", "ok resolved")
}

func TestOnlyAStartThatLastsGetsMoreTimeAfterCrashes(t *testing.T) {
	startsAfter := func(crashes int) *status.Document {
		return newEstate(1).apps(status.AppStarting, "n2@h").each(func(a *status.App) {
			a.Restarts = crashes
			a.LastExit = &status.Exit{Node: "n1@h", Time: policy.Time(crashes), Status: 1}
		}).Document
	}
	n := newNight(t)
	n.lasts(startsAfter(3), forFailover-LookEvery)
	n.lasts(newEstate(1).Document, time.Minute)
	n.got()

	for crashes := range 4 { // each start fails after ten seconds
		n.lasts(startsAfter(crashes), 10*time.Second)
	}
	n.got("critical app_down")
}
