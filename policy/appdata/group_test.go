package appdata

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// member is one directory on n2, and the last stamp of its record.
type member struct {
	has, recorded Stamp
	caution       Caution
}

func (m member) report() CopyReport {
	m.caution.Searched = true
	record := recordWith(m.recorded)
	if m.has.Node == "n2@h" { // n1 has begun on that stamp
		record.Bases = []Stamp{m.has}
	}
	return WithCopy(Judge(record, "n2@h", keptDir(m.has)), CopyReport{Every: second}, m.caution).Copy
}

func TestWhichCopiesOfAGroupAreMixed(t *testing.T) {
	running := ofN1(90, 0, 0)
	copied := func(age policy.Duration, at policy.Time, isInstant bool) member {
		s := ofN1(age, 1, 0)
		s.Time = 50_000
		return member{has: Dated(s, at, isInstant), recorded: running}
	}
	instant := func(at policy.Time) member { return copied(60, at, true) }
	blurred := copied(60, 0, false)
	complete := func(ended, groupEnd policy.Time) member {
		s := ofN1(60, 0, 1)
		s.Time, s.GroupEnd, s.Instant = ended, groupEnd, true
		return member{has: s, recorded: s}
	}
	outdated := func(m member) member {
		m.recorded = running
		return m
	}
	with := func(m member, c Caution) member {
		m.caution = c
		return m
	}
	left := func(ended policy.Time) member {
		own := Stamp{ID: "id", Node: "n2@h", Since: 1, Start: 1, Age: 60 * second, Time: ended}
		return member{has: own, recorded: Stamp{ID: "id", Node: "n1@h", Since: 2, Start: 2, Age: 90 * second}}
	}
	database := Caution{Database: Database{Kind: "SQLite"}}
	for name, test := range map[string]struct {
		a, b member
		want bool
	}{
		"one instant":                         {instant(50_500), copied(20, 50_500, true), false},
		"one instant, after a step back":      {instant(1000), copied(20, 1000, true), false},
		"one instant, after a step ahead":     {instant(90_000), copied(20, 90_000, true), false},
		"two instants":                        {instant(50_500), instant(50_501), true},
		"two instants that the user accepts":  {instant(50_500), with(instant(45_000), Caution{Uses: true}), false},
		"a last copy, and an earlier instant": {complete(60_000, 60_000), instant(50_000), true},
		"a member that has not started yet":   {complete(40_000, 40_000), instant(50_000), false},
		"one stop":                            {outdated(complete(40_000, 41_000)), outdated(complete(41_000, 41_000)), false},
		"one stop, and one member has begun":  {outdated(complete(40_000, 41_000)), complete(41_000, 41_000), false},
		"two stops":                           {outdated(complete(40_000, 41_000)), outdated(complete(50_000, 50_000)), true},
		"what a former owner has left":        {left(40_000), left(41_000), false},
		"one new copy on a former owner":      {left(40_000), instant(50_000), true},
		"blurred copies":                      {blurred, blurred, false},
		"a blurred copy beside files":         {blurred, instant(45_000), false},
		"a blurred copy beside a database":    {blurred, with(instant(45_000), database), true},
		"a member without files":              {member{recorded: running}, instant(45_000), false},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := test.a.report(), test.b.report()
			if AreMixed([]CopyReport{a, b}) != test.want || AreMixed([]CopyReport{b, a}) != test.want {
				t.Errorf("want %v for %+v and %+v", test.want, a.Origin, b.Origin)
			}
		})
	}
}

func TestWhichMembersCommitTogether(t *testing.T) {
	report := func(state State, failure Failure) Report {
		return Report{State: state, Copy: CopyReport{Every: policy.Duration(time.Minute), Failure: failure}}
	}
	outOfStep := report(Unfit, Failed)
	outOfStep.Copy.OutOfStep = true
	for name, test := range map[string]struct {
		own, other Report
		want       bool
	}{
		"before the first copy":         {report(Unfit, ""), report(Unfit, ""), true},
		"the other lacks room":          {report(Fit, ""), report(Fit, Full), true},
		"the other only waits":          {report(Unfit, ""), outOfStep, true},
		"the other has no copy to keep": {report(Fit, ""), report(Unfit, Full), false},
		"this one has no copy to keep":  {report(Unfit, ""), report(Fit, Failed), false},
		"the other is never copied":     {report(Fit, ""), report(Fit, Shared), false},
		"the other lacks the key":       {report(Fit, ""), Report{State: Fit}, false},
	} {
		if got := IsMate(test.own, test.other); got != test.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
