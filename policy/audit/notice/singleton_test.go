package notice

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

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
