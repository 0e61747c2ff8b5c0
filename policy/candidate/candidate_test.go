package candidate

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

const (
	lease = 3 * time.Second
	today = policy.Time(1_800_000_000_000)
)

// owned returns a record of the candidate b@x.
func owned(age time.Duration) Stored {
	hash := (&Machine{Config: Config{Command: "work"}}).commandHash()
	return Stored{Rev: 7, Age: age, Record: &Record{Name: "job", Owner: "b@x", Epoch: 4, Bucket: "one", Process: "b", TTL: policy.Duration(lease), Command: hash}}
}

func ended(age time.Duration, outcome Outcome) Stored {
	s := owned(age)
	s.Record = new(s.Record.released(Result{Node: "b@x", Outcome: outcome, Text: "has " + string(outcome)}, today.Add(-age)))
	return s
}

func looked(s Stored) Looked { return Looked{Stored: s, Bucket: "one", BucketAge: time.Hour} }

// play gives a new candidate its inputs, one each millisecond. It returns what the operator reads.
func play(job Job, inputs ...Input) (*Machine, string) {
	now := Time{Boot: time.Hour, Wall: today}
	m := New(Config{Name: "job", Self: "a@x", Process: "a", Command: "work", Lease: policy.NewLease(lease, 0), Job: job, NewID: func() string { return "claim" }}, now)
	m.Step(now)
	var lines []string
	for _, in := range inputs {
		now.Boot += time.Millisecond
		for _, a := range m.Step(now, in) {
			switch a := a.(type) {
			case Note:
				lines = append(lines, a.Text)
			case End:
				lines = append(lines, fmt.Sprintf("%s: %s (%s)", a.Reason, a.Text, a.Hint))
			}
		}
	}
	return m, strings.Join(lines, "\n")
}

// starts are the inputs after which the candidate runs the command, with epoch 1 at revision 8.
func starts(then ...Input) []Input {
	claim := Stored{Rev: 8, Record: &Record{Owner: "a@x", Epoch: 1, Bucket: "one", Claim: "claim", Process: "a"}}
	return append([]Input{looked(Stored{}), Wrote{Outcome: policy.OutcomeOK, Rev: 8}, looked(claim)}, then...)
}

func TestMessages(t *testing.T) {
	once, skip := Job{Once: true, Window: time.Minute}, Job{Skip: true, Window: time.Minute}
	for _, tt := range []struct {
		job    Job
		inputs []Input
		want   string
	}{
		{Job{}, starts(), ""},
		{Job{}, []Input{looked(owned(0)), Changed{owned(0)}}, "job runs on b@x. This process stands by"},
		{Job{}, []Input{looked(owned(time.Minute))}, "job: b@x does not renew its lease. Waiting 3s, until its command is certainly dead"},
		{Job{}, []Input{Looked{Bucket: "one", BucketAge: 1230 * time.Millisecond}}, "job: the records in NATS are new. Waiting 2s (up to one lease), in case an old instance still runs"},
		{Job{}, starts(Looked{Bucket: "two"}), "job: NATS has lost its records, or they were replaced"},
		{Job{}, starts(Ended{Outcome: Killed, Text: "was killed"}), "job: the command was killed. This process stands by again"},
		{Job{}, starts(Hello{Node: "b@x", Command: "other", Text: "play", Leaving: true}), "job: refused b@x, which has another command: play"},
		{Job{}, []Input{Hello{Node: "b@x", Command: "other", Text: "play", Runs: true}}, "gave up: job has another command on b@x: play. The command here is: work " +
			"(to deploy a new command machine by machine, add --new-command. Otherwise use the same command everywhere, or another name)"},
		{Job{}, []Input{looked(Stored{Rev: 7, Newer: true}), looked(Stored{Rev: 7, Newer: true})}, "gave up: the record of job was written by a newer regent (upgrade regent on this machine)"},
		{once, []Input{looked(ended(time.Second, Succeeded))}, "elsewhere: job has run on b@x: the command has succeeded (to run it anyway, add --window 0)"},
		{once, []Input{looked(ended(time.Second, Failed))}, "elsewhere: job has failed on b@x: the command has failed (to run it anyway, add --window 0. To repeat failed runs, use --retry N)"},
		{once, []Input{looked(ended(2*time.Minute, Succeeded))}, ""},
		{skip, []Input{looked(owned(0))}, "elsewhere: skipped: job runs on b@x ()"},
		{skip, []Input{looked(ended(9*time.Second, Failed))}, "elsewhere: skipped: job started on b@x 9s ago (to run it anyway, add --window 0)"},
	} {
		if _, got := play(tt.job, tt.inputs...); got != tt.want {
			t.Errorf("got:  %s\nwant: %s", got, tt.want)
		}
	}
}

// The simulation can't show these cases, because they are outside the protocol's assumptions.
func TestOwnerKillsTheCommand(t *testing.T) {
	for name, tt := range map[string]struct {
		inputs []Input
		pause  time.Duration // of a virtual machine: only the time of day advances
		kills  bool
	}{
		"nothing has happened":           {},
		"the record has vanished":        {inputs: []Input{looked(Stored{})}},
		"the record has another owner":   {inputs: []Input{Changed{Stored{Rev: 9, Record: owned(0).Record}}}, kills: true},
		"there are two clusters":         {inputs: []Input{Looked{Bucket: "two", BucketAge: time.Minute}}, kills: true},
		"the creation time has changed":  {inputs: []Input{Looked{Bucket: "later/one", BucketAge: time.Minute}}},
		"the virtual machine was paused": {pause: lease, kills: true},
	} {
		m, _ := play(Job{}, starts(tt.inputs...)...)
		m.Step(Time{Boot: m.now.Boot, Wall: today.Add(tt.pause)})
		if left := m.Deadline() - m.now.Boot; !m.runs() || left <= 0 != tt.kills {
			t.Errorf("%s: the deadline is in %v", name, left)
		}
	}
}

func TestJobRecordsItsResultAfterAnOldRead(t *testing.T) {
	current := starts()[2]
	m, _ := play(Job{Once: true}, starts(Reconnected{}, Ended{Outcome: Succeeded}, looked(Stored{}), Reconnected{}, current)...)
	if w := m.request.write; w == nil || w.Expect != 8 || w.Record.Last.Outcome != Succeeded {
		t.Errorf("the last request is %+v", w)
	}
}

func TestFailoverAfterALateClaimIsStillAFailover(t *testing.T) {
	store := owned(0)
	store.Record.Claim = "old"
	m, _ := play(Job{}, looked(store))
	var got []string
	stalled, another := false, false
	for now, end := m.now, m.now.Boot+time.Minute; !m.runs() && now.Boot < end; {
		var answers []Input
		pause := time.Millisecond
		if r := m.request; r.open && r.write != nil {
			store = Stored{Rev: store.Rev + 1, Record: new(r.write.Record)}
			answers = append(answers, Wrote{Outcome: policy.OutcomeOK, Rev: store.Rev})
			if !stalled {
				stalled, pause = true, lease/2
			} else if !another { // only the record tells the next candidate
				another, answers = true, nil
				m, _ = play(Job{}, looked(store))
				now = m.now
			}
		} else if r.open {
			answers = append(answers, looked(store))
		}
		now.Boot, now.Wall = now.Boot+pause, now.Wall.Add(pause)
		for _, a := range m.Step(now, answers...) {
			switch a := a.(type) {
			case Start:
				got = append(got, fmt.Sprintf("epoch %d from %s", a.Epoch, a.From))
			case Emit:
				if a.Event.Type == audit.NodeDown {
					got = append(got, fmt.Sprintf("%s is down", a.Event.Node))
				}
			}
		}
	}
	if want := "b@x is down, epoch 6 from b@x"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRevisionOfALostBucketIsNotUsed(t *testing.T) {
	fromOldBucket := Looked{Stored: Stored{Rev: 7}, Bucket: "one"}
	if m, _ := play(Job{}, fromOldBucket, looked(owned(0))); m.view.Record == nil {
		t.Error("the candidate has missed the owner")
	}
}

func TestLongerWindowOfTheLastRunApplies(t *testing.T) {
	yesterday := ended(20*time.Hour, Succeeded)
	yesterday.Record.Window = policy.Duration(24 * time.Hour)
	for _, isDefault := range []bool{true, false} {
		if _, says := play(Job{Once: true, Window: time.Minute, WindowIsDefault: isDefault}, looked(yesterday)); strings.Contains(says, "has run on") != isDefault {
			t.Errorf("default window: %v: %q", isDefault, says)
		}
	}
}

// A full store answers each Look, and refuses each write.
func TestRefusedWritesAreReported(t *testing.T) {
	m, _ := play(Job{})
	var notes []string
	for now, end := m.now, m.now.Boot+time.Minute; now.Boot < end; now.Boot, now.Wall = now.Boot+retryPause, now.Wall.Add(retryPause) {
		var answers []Input
		if r := m.request; r.open && r.write != nil {
			answers = append(answers, Wrote{Error: "no room"})
		} else if r.open {
			answers = append(answers, looked(Stored{}))
		}
		for _, a := range m.Step(now, answers...) {
			if n, ok := a.(Note); ok {
				notes = append(notes, n.Text)
			}
		}
	}
	if len(notes) != 1 || !strings.Contains(notes[0], "no room") {
		t.Errorf("the operator reads %q", notes)
	}
}

func TestDescribe(t *testing.T) {
	withStandby := owned(0)
	withStandby.Record.Standbys = []Standby{{Node: "c@x"}}
	for _, tt := range []struct {
		stored   Stored
		want     string
		conflict bool
	}{
		{Stored{Rev: 7}, "", false},
		{withStandby, fmt.Sprint(status.AppRunning, " b@x [[b@x] [c@x]] "), true},
		{owned(time.Minute), fmt.Sprint(status.AppFailed, "  [] b@x has stopped renewing its lease, and no other candidate has taken over"), false},
		{owned(shownFor), fmt.Sprint(status.AppFailed, "  [] b@x has stopped renewing its lease, and no other candidate has taken over"), false},
		{ended(time.Minute, Succeeded), fmt.Sprint(status.AppStopped, "  [] "), false},
		{ended(time.Minute, Failed), fmt.Sprint(status.AppFailed, "  [] on b@x, the command has failed"), false},
		{ended(shownFor, Failed), fmt.Sprint(status.AppFailed, "  [] on b@x, the command has failed"), false},
		{ended(shownFor, Killed), fmt.Sprint(status.AppFailed, "  [] on b@x, the command has killed"), false},
		{ended(time.Minute, Interrupted), fmt.Sprint(status.AppStopped, "  [] "), false},
		{ended(shownFor, Succeeded), "", false},
		{Stored{Record: owned(0).Record, Age: time.Minute, Forgotten: true}, "", false},
	} {
		var lines []string
		for _, a := range Describe([]Stored{tt.stored}, today) {
			lines = append(lines, fmt.Sprintf("%s %s %v %s", a.State, a.Node, a.Nodes, a.Error))
		}
		got := strings.Join(lines, "\n")
		if conflict := tt.stored.Conflict(); got != tt.want || conflict != "" != tt.conflict {
			t.Errorf("got %q and the conflict %q, want %q", got, conflict, tt.want)
		}
	}
}

func TestWaitEndsOnlyAStandby(t *testing.T) {
	const wait = 3 * time.Second
	killed := starts(Ended{Outcome: Killed}, Wrote{}, looked(Stored{Rev: 9, Record: owned(0).Record}))
	for name, tt := range map[string]struct {
		inputs []Input
		want   string
	}{
		"another candidate runs": {[]Input{looked(owned(0))}, "job runs on b@x"},
		"the owner is dead":      {[]Input{looked(owned(time.Minute))}, "job waits up to one lease, in case an old instance still runs"},
		"NATS is silent":         {nil, "job can't start, because NATS does not answer"},
		"NATS fails":             {[]Input{Looked{Error: "down"}}, "job can't start, because NATS does not answer"},
		"it has lost its lease":  {killed, "job runs on b@x"},
		"it runs":                {starts(), ""},
	} {
		m, _ := play(Job{Wait: wait, Waited: time.Second}, tt.inputs...)
		deadline, want := m.born+wait-time.Second, End{Reason: Elsewhere, Text: "gave up after 3s as a standby: " + tt.want}
		if name == "it has lost its lease" {
			deadline, want = m.endedAt+wait, End{Reason: GaveUp, Text: "the command was killed, and this process " + want.Text}
		}
		if m.Step(Time{Boot: deadline - time.Millisecond, Wall: today}); m.ending != nil {
			t.Errorf("%s: it ends too early: %v", name, m.ending)
		}
		m.Step(Time{Boot: deadline, Wall: today})
		if m.ended != (tt.want != "") || m.ended && *m.ending != want {
			t.Errorf("%s: it ends with %v", name, m.ending)
		}
	}
	if m, said := play(Job{Wait: 1}, starts()...); !m.runs() {
		t.Errorf("the shortest wait does not get a free singleton: %s", said)
	}
}

func TestOvertakenHelloChangesNothing(t *testing.T) {
	later := Hello{Node: "b@x", Process: "b", Command: owned(0).Record.Command, Age: policy.Duration(2 * time.Second)}
	earlier := later
	earlier.Age, earlier.Refused = policy.Duration(time.Second), true
	m, _ := play(Job{}, starts(later, earlier)...)
	if got := m.listStandbys(); len(got) != 1 || got[0].Refused {
		t.Errorf("the standbys are %+v", got)
	}
}
