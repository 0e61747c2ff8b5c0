package standby

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// play runs steps on one setting, a minute apart. "a=1" is a look of node a. After the sum, "!" says that the service has written
// the file, "$" that the node has the next cookie, and "+" that the machine is new. "ok:a" accepts, and "-c" takes c off the list.
func play(t *testing.T, steps string) (r Settings) {
	t.Helper()
	listed := []node.Name{"a", "b", "c", "d"}
	for i, step := range strings.Fields(steps) {
		if n, accepts := strings.CutPrefix(step, "ok:"); accepts {
			r = r.WithAccepted(node.Name(n))
			continue
		} else if n, leaves := strings.CutPrefix(step, "-"); leaves {
			listed = slices.DeleteFunc(listed, func(o node.Name) bool { return o == node.Name(n) })
			continue
		}
		n, sum := node.Name(step[:1]), strings.TrimRight(step[2:], "!$+")
		look := Look{Reporter: r.Nodes[n], Sums: map[string]string{"f": sum}, Generated: map[string]bool{"f": strings.HasSuffix(step, "!")}}
		if strings.HasSuffix(step, "$") {
			look.Cookie = "next"
		} else if strings.HasSuffix(step, "+") {
			look.Source = "new"
		}
		before, _ := json.Marshal(r)
		next := r.WithLook(n, look, listed, minute(i))
		if after, _ := json.Marshal(r); string(after) != string(before) {
			t.Fatalf("%s has changed the old record", step)
		}
		text, _ := json.Marshal(next)
		r = Settings{}
		if err := json.Unmarshal(text, &r); err != nil {
			t.Fatal(err)
		}
		if !r.Equal(r.WithLook(n, look, listed, minute(i+1))) {
			t.Fatalf("after %s, the same look needs another write", step)
		}
	}
	return r
}

func minute(i int) policy.Time { return policy.Time(1).Add(time.Duration(i) * time.Minute) }

func verdict(r Settings, standby, owner node.Name) string {
	all := r.Compare(standby, owner)
	switch {
	case len(all) == 0:
		return "same"
	case all[0].Accepted && !all[0].Stale:
		return "accepted"
	case len(all[0].ChangedOn) > 0 && all[0].Stale:
		return fmt.Sprint(all[0].ChangedOn)
	case all[0].Stale:
		return "odd"
	}
	return "own"
}

func TestOnlyAChangeThatHasNotReachedAllMachinesCounts(t *testing.T) {
	const same, own = "a=1 b=1 c=1 ", "a=1 b=2 c=3 "
	for _, c := range []struct{ name, steps, want string }{ // the verdicts of b and c, while a is the owner
		{"generated keys", own, "own own"},
		{"a node that does not report", "a=1 c=1 a=2 c=2", "same same"},
		{"one machine was forgotten before the first look", "a=1 b=2 c=1", "odd same"},
		{"a forgotten standby", same + "a=2 c=2", "[a] same"},
		{"an edit on a standby", same + "b=2", "[b] same"},
		{"a complete round", same + "a=2 c=2 b=2", "same same"},
		{"a second change overtakes the round", same + "b=2 c=2 a=3", "[a b] [a c]"},
		{"an edit that is undone", own + "a=4 a=1", "own own"},
		{"a new file", "a= b= c= a=1", "[a] [a]"},
		{"a removed file", same + "a= b=", "same [a]"},
		{"a file with a host name, in the round", own + "a=4 b=5", "own [a]"},
		{"a file with a host name, after the round", own + "a=4 b=5 c=6", "own own"},
		{"the next round of that file", own + "a=4 b=5 c=6 b=7", "[b] own"},
		{"an upgrade generates a key", "a= b= c= a=1 b=2 c=3", "own own"},
		{"two machines get different edits", "a=1 b=1 a=2 b=3", "[a b] same"},
		{"a standby adopts the version of another", own + "b=3", "own own"},
		{"a service writes at its start", same + "a=2! b=2! a=3! b=3!", "same own"},
		{"an edit of such a file", same + "a=2! a=3", "[a] [a]"},
		{"a start does not hide an edit", same + "a=2 a=3!", "[a] [a]"},
		{"accepted", same + "a=2 ok:a", "accepted accepted"},
		{"accepted for one standby", same + "a=2 ok:b", "accepted [a]"},
		{"a change after the acceptance", same + "a=2 ok:a ok:b ok:c a=3", "[a] [a]"},
		{"during a change of the cookie", same + "a=7$ b=7$", "same same"},
		{"a change outlasts the cookie", own + "a=4 a=7$ b=8$ c=9$", "[a] [a]"},
		{"so does an acceptance", own + "ok:a a=7$ b=8$ c=9$", "accepted accepted"},
		{"a machine is installed anew", own + "b=4+", "own own"},
		{"an acceptance does not cover a new machine", own + "ok:a ok:b ok:c b=4+", "own own"},
		{"unless that has a known version", own + "ok:a ok:b ok:c b=2+", "accepted accepted"},
		{"an edit of a file of the package is undone", own + "a=4 a=1!", "own own"},
		{"a file can't be read for a while", own + "b=? b=2 c=?", "own same"},
		{"the forgotten node leaves", own + "a=4 b=5 -c a=4 a=6", "[a] same"},
	} {
		r := play(t, c.steps)
		if got := verdict(r, "b", "a") + " " + verdict(r, "c", "a"); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAChangeOutlastsAMove(t *testing.T) {
	r := play(t, "a=1 b=1 c=1 a=2 c=2")
	if got := verdict(r, "a", "b") + verdict(r, "b", "c"); got != "[a][c]" {
		t.Errorf("got %s", got)
	}
}

func TestFurtherEditsDoNotPutOffTheAlarm(t *testing.T) {
	for steps, began := range map[string]int{"a=1 b=1 a=2 a=3 a=4": 2, "a=1 b=1 c=1 a=2 ok:b a=3": 5} {
		if got, want := play(t, steps).Compare("b", "a")[0].Due, minute(began).Add(SettingsGrace); got != want {
			t.Errorf("%s: due at %v, want %v", steps, got, want)
		}
	}
}

func TestEqualSettingsNeedNoWriteAfterAMove(t *testing.T) {
	if r := play(t, "a=1 b=1"); !r.Equal(r.WithOwner("b")) {
		t.Error("the record changes")
	}
	if r := play(t, "a=1 b=2").WithOwner("b"); r.Owner != "b" {
		t.Error("the record lacks the owner")
	}
}
