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

// HandoverOfFirstRelease returns the state that the first release has kept in the stored record of an app, and
// that record without the state. The state is empty if the record has none.
func HandoverOfFirstRelease(value []byte) (h Handover, rest []byte) {
	var old struct {
		App         App
		Epoch, High Epoch
		Payload     string // a state that is text
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(value, &old) != nil || json.Unmarshal(value, &members) != nil {
		return h, value
	}
	h = Handover{App: old.App, Epoch: max(old.Epoch, old.High), State: []byte(old.Payload)}
	_ = json.Unmarshal(members["payload_base64"], &h.State) // any other state; fails if there is none
	delete(members, "payload")
	delete(members, "payload_base64")
	rest, _ = EncodeJSON(members) // it was JSON before
	return h, rest
}

// AsQuestions returns the places of a record of version 0.7.0, which has no Unfiled. That version has not told a proof
// from a guess, so the owner must find the proof again.
func (s Stranded) AsQuestions() (places Unfiled) {
	for _, dir := range s.Dirs {
		places = append(places, Place{Node: s.Node, Dir: dir})
	}
	return places
}
