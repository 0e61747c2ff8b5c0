package policy

import "testing"

func TestHandoverIsValidOnlyForTheNextEpoch(t *testing.T) {
	h := Handover{App: "a", Epoch: 7, State: []byte("state")}
	for epoch := range Epoch(12) {
		if got := h.For("a", epoch); (string(got) == "state") != (epoch == 8) {
			t.Errorf("epoch %d gets %q from epoch 7", epoch, got)
		}
	}
	for why, got := range map[string][]byte{
		"another app":             h.For("b", 8),
		"a record without epoch":  Handover{App: "a", State: h.State}.For("a", 1),
		"a state without content": Handover{App: "a", Epoch: 7, State: []byte{}}.For("a", 8),
	} {
		if got != nil {
			t.Errorf("%s: %q instead of nil", why, got)
		}
	}
}

func TestHandoverIsDueOnlyWithTheEndOfItsEpoch(t *testing.T) {
	h := Handover{App: "a", Epoch: 7, State: []byte("state")}
	app := func(name App, owner Slot) Record { return Record{App: &AppRecord{App: name, Owner: owner}} }
	session := func(s SessionState) Record { return Record{Node: &SessionRecord{State: s}} }
	release := app("a", Slot{Epoch: 7})
	if !h.DueWith(release) || !h.DueWith(session(SessionClosed)) {
		t.Error("the state is not due with its release, or with the end of the session")
	}
	for why, due := range map[string]bool{
		"the node still owns the app": h.DueWith(app("a", Slot{Node: "n@h", Epoch: 7})),
		"a later epoch":               h.DueWith(app("a", Slot{Epoch: 8})),
		"another app":                 h.DueWith(app("b", Slot{Epoch: 7})),
		"a renewal":                   h.DueWith(session(SessionLive)),
		"the death of another node":   h.DueWith(session(SessionDead)),
		"no state":                    Handover{App: "a", Epoch: 7}.DueWith(release),
	} {
		if due {
			t.Errorf("%s: the state is due", why)
		}
	}
}
