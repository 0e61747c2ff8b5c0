package standby

import (
	"fmt"
	"slices"
	"testing"

	"github.com/regent/regent/policy/node"
)

var open, closed = []Port{{Address: "10.0.0.9:80"}}, []Port{{"10.0.0.9:80", "no answer"}}

func TestOnlyFailuresInARowCount(t *testing.T) {
	var w Watch
	for i, step := range [][2][]Port{{closed, nil}, {open, open}, {closed, open}, {closed, open}, {open, open}, {closed, open}, {closed, open}, {closed, closed}, {closed, closed}, {open, open}} {
		if got, _ := w.Add(step[0]); !slices.Equal(got, step[1]) {
			t.Fatalf("attempt %d gives %v, want %v", i, got, step[1])
		}
	}
}

func TestWhenIsAPortLost(t *testing.T) {
	listed := []node.Name{"a@h", "b@h"}
	byB := Record{}.WithReached("b@h", open)
	for name, c := range map[string]struct {
		Record
		now  Sight
		lost bool
	}{
		"it was never reached":           {Record{}.WithReached("b@h", closed), Sight{"b@h": closed}, false},
		"under the same owner":           {Record{}.WithReached("a@h", open), Sight{"a@h": closed}, true},
		"under another owner":            {byB, Sight{"a@h": closed}, true},
		"one node still connects":        {byB, Sight{"a@h": closed, "far@h": open}, false},
		"only a far arbiter tries":       {byB, Sight{"far@h": closed}, false},
		"that arbiter has connected":     {byB.WithReached("far@h", open), Sight{"far@h": closed}, true},
		"the only witness is down":       {Record{}.WithReached("d@h", open), Sight{"a@h": closed}, false},
		"the other witness is down":      {byB.WithReached("c@h", open), Sight{"a@h": closed}, true},
		"and only a far arbiter tries":   {byB.WithReached("c@h", open), Sight{"far@h": closed}, false},
		"nobody tries":                   {byB, nil, false},
		"the check has another port now": {byB, Sight{"b@h": {{"10.0.0.9:81", "no answer"}}}, false},
	} {
		if got := c.Lost(c.now, "b@h", listed); len(got) > 0 != c.lost {
			t.Errorf("%s: lost are %v", name, got)
		}
	}
}

func TestRecordStaysSmall(t *testing.T) {
	var r Record
	for i := range 500 {
		n := node.Name(fmt.Sprintf("n%d@h", i))
		r = r.WithReached(n, open).WithReached(n, []Port{open[0], {Address: fmt.Sprint("10.0.0.9:", 100+i)}}).WithResult(n, Result{Failure: "no"}, []node.Name{"n0@h", n})
	}
	if len(r.Reached) > 2*ListMax || len(r.Reached[open[0].Address]) != witnessesMax || len(r.Results) != 2 {
		t.Errorf("the record has %d endpoints and %d results", len(r.Reached), len(r.Results))
	}
}
