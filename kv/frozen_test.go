package kv

import (
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/kit/frozen"
)

func TestFrozenKeys(t *testing.T) {
	const name = "name@host.example"
	s := newStore(nil, Options{Cluster: "CLUSTER"})
	event, _ := BindHistory(s).message(audit.Event{Type: "TYPE", Node: name})
	names := []string{"stream " + s.records.name, "stream " + s.events.name, event.Subject}
	keys := []string{identityKey, probeKey, termKey, LoginsKey, RosterKey, nameKey(name), singletonKey(name), singletonKey(name) + forgottenSuffix, singletonKey(name) + missingSuffix, singletonKey(name) + jobSuffix, handoverKey(name), s.standbys.key(name), s.settings.key(name), cursorPrefix + "NAME", cursorPrefix + "NAME" + bookSuffix, policy.ConfigKey().String(), policy.Key{Kind: policy.KeyPause}.String()}
	for _, kind := range []policy.KeyKind{policy.KeyApp, policy.KeyNode, policy.KeyPermit, policy.KeyRun, policy.KeyDrain, policy.KeyPause, policy.KeyForget} {
		keys = append(keys, policy.Key{Kind: kind, Name: name}.String())
	}
	for _, key := range keys {
		names = append(names, s.prefix+key)
	}
	frozen.Check(t, "keys.txt", names)
}
