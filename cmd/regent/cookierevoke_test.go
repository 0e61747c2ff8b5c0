package main

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/access"
)

// Changing the cookie invalidates all logins, unless the cluster uses an external NATS server.
func TestNewCookieEndsLoginsExceptOnExternalNATS(t *testing.T) {
	all := access.Logins{{Name: "alice", Key: "A", Cookie: "old"}, {Name: "bob", Key: "B", Cookie: "now"}, {Name: "carol", Key: "C", Cookie: "old", Revoked: true}}
	for external, want := range map[bool]string{false: "ended valid revoked", true: "valid valid revoked"} {
		text := loginTable(all, access.Servers{External: external, Cookies: []string{"now"}}, time.Now())
		var states []string
		for line := range strings.Lines(text) {
			states = append(states, strings.Fields(line)[2])
		}
		if got := strings.Join(states[1:], " "); got != want {
			t.Errorf("external %t: %s, want %s", external, got, want)
		}
	}
}
