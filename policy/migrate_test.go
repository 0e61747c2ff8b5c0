package policy

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestTheStateThat070HasRecordedBecomesQuestions(t *testing.T) {
	var s Stranded
	if err := json.Unmarshal([]byte(`{"node":"regent@a","dirs":["/srv/shop","/home/deploy"]}`), &s); err != nil {
		t.Fatal(err)
	}
	want := Unfiled{{Node: "regent@a", Dir: "/srv/shop"}, {Node: "regent@a", Dir: "/home/deploy"}}
	if got := s.AsQuestions(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
