package policy

import (
	"encoding/json"
	"slices"
)

// FromFirstRelease converts the stored value of the key config. It returns false unless the first release has
// written that value. That release had neither rules nor on_crash_loop, so both come from the present specs.
// Its takeover mode "overlap" becomes Exclusive.
func FromFirstRelease(value []byte, cluster string, present []Spec) (*SpecRecord, bool) {
	var r SpecRecord
	var stored struct{ Apps, Loaded []struct{ Rules Rules } } // without the defaults that a Spec gets
	if json.Unmarshal(value, &stored) != nil || json.Unmarshal(value, &r) != nil {
		return nil, false
	}
	if all := slices.Concat(stored.Apps, stored.Loaded); len(all) == 0 || all[0].Rules != "" {
		return nil, false
	}
	for _, specs := range [][]Spec{r.Specs, r.Loaded} {
		for i := range specs {
			s := &specs[i]
			if s.Takeover == "overlap" {
				s.Takeover = Exclusive
			}
			if now := FindSpec(present, s.App); now != nil {
				s.Rules, s.OnCrashLoop = now.Rules, now.OnCrashLoop
			} else if len(present) > 0 && present[0].Rules == ErlangRules {
				s.Rules, s.OnCrashLoop = ErlangRules, CrashStop
			}
		}
	}
	r.Digest = Digest(cluster, r.Voters, r.Specs)
	return &r, true
}
