package keys

import (
	"strings"
	"testing"
)

func TestEachKindOfAppGetsAURLThatItCanReach(t *testing.T) {
	for _, c := range []struct{ voters, reachable, inGo, command, compose string }{
		{"a,b,c", "a", "relay", "relay,a", "a"},
		{"a,b,c", "a,b,c", "relay", "relay,a,b,c", "a,b,c"},
		{"a,b,c", "", "relay", "relay", "relay"},
		{"a", "public", "a", "a", "a"},
	} {
		list := func(text string) func() []string {
			return func() []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }
		}
		l := AppLogins{URLs: list(c.voters), ContainerURLs: list(c.reachable), Relay: "relay"}
		if inGo, command, compose := l.local().url, l.anywhere().url, l.contained().url; inGo != c.inGo || command != c.command || compose != c.compose {
			t.Errorf("%+v: Go gets %q, a command %q, a project %q", c, inGo, command, compose)
		}
	}
}
