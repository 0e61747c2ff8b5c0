package voters

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/node"
)

func TestTheVotersFollowThePeers(t *testing.T) {
	nodes := func(letters string) (all []node.Name) {
		for _, l := range letters {
			all = append(all, node.Name(string(l)+"@h"))
		}
		return all
	}
	for _, c := range []struct{ why, voters, peers, self, want string }{
		{"one becomes three", "b", "cab", "b", "abc"},
		{"only a voter asks", "b", "cab", "a", ""},
		{"only one voter asks", "abc", "abcde", "b", ""},
		{"three become five", "abc", "abcde", "a", "abcde"},
		{"a fourth peer does not vote", "bcd", "abcd", "b", ""},
		{"a voter is replaced", "abc", "bcd", "b", "bcd"},
		{"five become three", "abcde", "bcde", "b", "bcd"},
		{"three become one", "abc", "c", "c", "c"},
		{"a former voter can't take the cluster over", "a", "b", "b", ""},
	} {
		r := Roster{ID: "id", Voters: nodes(c.voters)}
		got := strings.NewReplacer("@h", "", ", ", "").Replace(List(r.ForPeers(nodes(c.self)[0], nodes(c.peers))))
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.why, got, c.want)
		}
	}
}

func TestOnePeerCanNotTakeTheVotesFromTheOthers(t *testing.T) {
	a, all := []node.Name{"a@h"}, []node.Name{"a@h", "b@h", "c@h"}
	for why, c := range map[string]struct {
		peers []node.Name
		other PeerList
		want  bool
	}{
		"it has the same list":         {all, PeerList{"b@h", true, all}, true},
		"it has another list":          {all, PeerList{"b@h", true, all[1:]}, false},
		"it is listed, and down":       {all, PeerList{Of: "b@h"}, false},
		"it is not listed, but runs":   {a, PeerList{"b@h", true, all}, false},
		"it is an arbiter":             {a, PeerList{Of: "b@h", IsUp: true}, false},
		"it is not listed, and is off": {a, PeerList{Of: "b@h"}, true},
	} {
		if got := AllAgree(c.peers, []PeerList{{"a@h", true, c.peers}, c.other}); got != c.want {
			t.Errorf("%s: got %t", why, got)
		}
	}
}

func TestOnlyAShrinkingListAsksTheOldVoters(t *testing.T) {
	r := Roster{Voters: []node.Name{"a@h", "b@h", "c@h"}}
	if got := List(r.AskedFor([]node.Name{"a@h"})); got != "a@h, b@h, c@h" {
		t.Errorf("one peer asks %s", got)
	}
	if got := List(r.AskedFor([]node.Name{"a@h", "d@h", "e@h"})); got != "a@h, d@h, e@h" {
		t.Errorf("three peers ask %s", got)
	}
}
