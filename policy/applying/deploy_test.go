package applying

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// specs reads words such as "f" and "f@daily".
func specs(words string) (all []policy.Spec) {
	for word := range strings.FieldsSeq(words) {
		name, _, _ := strings.Cut(word, "@")
		all = append(all, policy.Spec{App: policy.App(name), Schedule: policy.Schedule{Cron: word[len(name):]}})
	}
	return all
}

// standings describes the app f with one letter for each of the nodes a, b and c:
// owner, standby, has it but is not started, lacks it, or down.
func standings(letters string) status.App {
	a := status.App{Name: "f"}
	for i, letter := range letters {
		c := status.Candidate{Node: node.Name("abc"[i : i+1])}
		switch letter {
		case 'o':
			a.Node, c.Standing, a.StartedOn = c.Node, status.StandingRuns, append(a.StartedOn, c.Node)
		case 's':
			a.StartedOn = append(a.StartedOn, c.Node)
		case 'h':
			c.Standing = status.StandingUnstarted
		case 'l':
			c.Standing = status.StandingUndefined
		case 'd':
			c.Standing = status.StandingAbsent
		}
		a.Candidates = append(a.Candidates, c)
	}
	return a
}

func TestWhatNodeBApplies(t *testing.T) {
	for _, c := range []struct{ why, own, cluster, f, want string }{
		{"nothing differs", "f", "f", "oss", "f"},
		{"a new app is added", "e f", "f", "oss", "e f"},
		{"an app of another version stays", "g", "f", "oll", "f g"},
		{"a stopped app of another version stays", "", "f", "llh", "f"},
		{"a node that is down may have the app", "", "f", "lld", "f"},
		{"no node has the app", "", "f", "lll", ""},
		{"the status lacks the app", "", "f", "", "f"},
		{"the owner decides the times", "f@weekly", "f@daily", "sos", "f@weekly"},
		{"a standby does not", "f@weekly", "f@daily", "sso", "f@daily"},
		{"without an owner, a better node decides", "f@weekly", "f@daily", "hhh", "f@daily"},
		{"unless it is down", "f@weekly", "f@daily", "dhh", "f@weekly"},
		{"or lacks the app", "f@weekly", "f@daily", "lhh", "f@weekly"},
		{"the kind of a started app stays", "f@daily", "f", "lhs", "f"},
		{"the kind of an idle app changes", "f@daily", "f", "lhh", "f@daily"},
	} {
		f := Deployment{Self: "b", Own: specs(c.own), Cluster: specs(c.cluster), Apps: []status.App{standings(c.f)}}
		if got, ok := f.Next(); !policy.SameSpecs(got, specs(c.want)) || ok != (c.want != c.cluster) {
			t.Errorf("%s: %+v, %t", c.why, got, ok)
		}
	}
}

func TestOnlyAnotherKindIsAMisfit(t *testing.T) {
	f := Deployment{Own: specs("a b@daily c@daily d"), Cluster: specs("a@daily b c@weekly e")}
	for app, want := range map[policy.App]bool{"a": true, "b": true, "c": false, "d": false, "e": false} {
		if f.IsMisfit(app) != want {
			t.Errorf("%s: want %t", app, want)
		}
	}
}

// A lone peer keeps its functions while it stands still, so a peer that joins must not put itself on their lists.
func TestTheOnlyVoterDecidesEvenIfItSeemsDown(t *testing.T) {
	for voters, wantChange := range map[string]bool{"a": false, "c": true} {
		f := Deployment{Self: "b", Own: specs("f@daily"), Cluster: specs("f@weekly"), Apps: []status.App{standings("d")}, Voters: []node.Name{node.Name(voters)}}
		if _, changes := f.Next(); changes != wantChange {
			t.Errorf("with the voter %s, b changes the specification: %t", voters, changes)
		}
	}
}
