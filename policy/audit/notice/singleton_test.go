package notice

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

func TestOnlyTroubleIsSent(t *testing.T) {
	exit := func(end audit.End, text string) audit.Event {
		return audit.Event{Type: audit.AppExited, Singleton: true, Session: "c", End: end, Detail: "the command " + text}
	}
	record := func(o candidate.Outcome, age time.Duration) []candidate.Stored {
		return []candidate.Stored{{}, {Age: age, Record: &candidate.Record{Claim: "c", Last: candidate.Result{Node: "pid1@h", Outcome: o}}}}
	}
	death := audit.ReportDeath("pid1@h", policy.Death{Session: "c", Proof: policy.ProofWarden})[0]
	const code0, code1, term = "has ended with exit code 0", "has ended with exit code 1", "was ended by SIGTERM"
	for name, tt := range map[string]struct {
		event    audit.Event
		records  []candidate.Stored
		needless bool
		wait     time.Duration
	}{
		"a job's success":          {exit(audit.EndDone, code0), nil, true, 0},
		"a requested stop":         {exit(audit.EndRequested, code1), nil, true, 0},
		"a service ends by itself": {exit(audit.EndUnexpected, code0), nil, false, 0},
		"an app of a node":         {audit.Event{Type: audit.AppExited}, nil, false, 0},

		"0.2.0: a success":             {exit("", code0), nil, true, 0},
		"0.2.0: a failure":             {exit("", code1), nil, false, 0},
		"0.2.0: a stop with a standby": {exit("", term), nil, true, 0},
		"0.2.0: a stop with any code":  {exit("", code1), record(candidate.Interrupted, 0), true, 0},
		"0.2.0: a stranger's signal":   {exit("", term), record(candidate.Failed, 0), false, 0},

		"a death with a failover":   {death, nil, false, 0},
		"a standby may take over":   {death, record(candidate.Killed, time.Second), false, time.Second},
		"singleton_lost reports it": {death, record(candidate.Killed, time.Minute), true, 0},
	} {
		if needless, wait := IsNeedless(tt.event, tt.records); needless != tt.needless || wait != tt.wait {
			t.Errorf("%s: needless is %t after %v", name, needless, wait)
		}
	}
}

func TestALossHasTheTimeOfTheFirstMissedRenewal(t *testing.T) {
	const renewed, lease = policy.Time(1_800_000_000_000), 6 * time.Second
	s := candidate.Stored{Age: 48 * time.Hour, Written: renewed, Record: &candidate.Record{Name: "work", Owner: "pid1@h", Since: 1, TTL: policy.Duration(lease)}}
	e, wait, lost := s.Loss()
	shown := candidate.Describe([]candidate.Stored{s}, renewed.Add(s.Age))
	if want := renewed.Add(time.Second); !lost || wait != 0 || !e.Time.Equal(want.UTC()) || shown[0].Since != want {
		t.Errorf("lost is %t after %v, at %v; the status says %v", lost, wait, e.Time, shown[0].Since)
	}
}

func TestAnOldLossIsNewsOnlyAfterAnAbsence(t *testing.T) {
	const day = 24 * time.Hour
	loss := audit.Event{Time: time.Unix(1_800_000_000, 0)}
	before, after := Position{Time: loss.Time.Add(-time.Second)}, Position{Time: loss.Time.Add(time.Second)}
	got := [...]bool{IsNews(loss, time.Minute, after), IsNews(loss, 2*day, before), IsNews(loss, 2*day, after), IsNews(loss, 31*day, before)}
	if got != [...]bool{true, true, false, false} {
		t.Error(got)
	}
}
