package standby

import (
	"testing"

	"github.com/regent/regent/policy/node"
)

func TestVerdictOutlastsTheOwner(t *testing.T) {
	r := play(t, "a=1 b=1 c=1 a=2 c=2").WithOwner("a")
	versions := map[node.Name]string{}
	var v Verdict
	expect := func(why string, runsOn node.Name, wantChange, wantStale bool) {
		t.Helper()
		changed := v.Judge(&r, "b", runsOn, func(n node.Name) string { return versions[n] })
		if changed != wantChange || v.IsStale() != wantStale {
			t.Errorf("%s: changed %v, stale %v", why, changed, v.IsStale())
		}
	}
	expect("b boots while the owner is lost", "", true, true)
	expect("the app runs on c", "c", false, true)
	expect("the app runs on b", "b", true, false)
	expect("the record still names a, but b was the last owner", "", false, false)
	expect("the app is back on a", "a", true, true)
	versions["a"] = "0.5.0"
	v.Doubt()
	expect("a has gone back to a release that reports nothing", "a", true, false)
}
