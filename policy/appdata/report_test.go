package appdata

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestANodeYieldsToDataThatTheRecordLacks(t *testing.T) {
	s := Stamp{ID: "x", Node: "a@h", Since: 1, Start: 1, Age: policy.Duration(time.Second)}
	wasEmpty := Record{Dirs: map[string]Entry{"/a": {Stamp: s, Empty: true}}}
	empty, filled := []Found{{Name: "/a", MaxLag: time.Hour, Empty: true}}, []Found{{Name: "/a", MaxLag: time.Hour, Stamp: s}}
	for name, c := range map[string]struct {
		own, other []Found
		want       State
	}{
		"both are empty":                    {empty, empty, Fit},
		"the owner has filled it":           {empty, filled, Unfit},
		"this node has filled it":           {filled, empty, Fit},
		"only a start brings the directory": {nil, filled, Fit},
	} {
		if got, why := Judge(wasEmpty, "b@h", c.own).Among([]Peer{{"c@h", Judge(wasEmpty, "c@h", c.other)}}); got != c.want {
			t.Errorf("%s: got %s (%s), want %s", name, got, why, c.want)
		}
	}
}

func TestADirectoryThatAStartMayBringCountsAtTheFirstStart(t *testing.T) {
	blank := Judge(Record{}, "b@h", []Found{{Name: "/a", MaxLag: time.Hour, Late: true, Empty: true}})
	filled := Judge(Record{}, "c@h", []Found{{Name: "/a", MaxLag: time.Hour, Late: true}})
	for name, c := range map[string]struct {
		other Report
		want  State
	}{
		"has data":       {filled, Unfit},
		"is empty too":   {blank, Fit},
		"has not looked": {Report{State: Pending}, Pending},
		"is down":        {Report{}, Fit},
	} {
		if got, why := blank.Among([]Peer{{"c@h", c.other}}); got != c.want {
			t.Errorf("the other node %s: got %s (%s), want %s", name, got, why, c.want)
		}
	}
}
