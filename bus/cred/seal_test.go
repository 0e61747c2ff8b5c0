package cred

import (
	"bytes"
	"testing"

	"github.com/regent/regent/tests/kit/testcookie"
)

func TestSealNeedsTheCookieAndThePurpose(t *testing.T) {
	derive := func(name, cluster string) *Authority {
		return must(Derive(must(NewCookie(testcookie.Of(name), false)), cluster))
	}
	old, next := derive("old", "c"), derive("next", "c")
	sealed := old.Seal("for a", []byte("secret"))
	if message, by := next.Accepting(old).Open("for a", sealed); string(message) != "secret" || by != old {
		t.Errorf("during a rotation: %q", message)
	}
	if bytes.Contains(sealed, []byte("secret")) || bytes.Equal(sealed, old.Seal("for a", []byte("secret"))) {
		t.Errorf("the sealed message shows its content: %q", sealed)
	}
	changed := bytes.Clone(sealed)
	changed[len(changed)/2]++
	for name, c := range map[string]struct {
		cookie  *Authority
		purpose string
		sealed  []byte
	}{
		"after a rotation": {next, "for a", sealed}, "another cluster": {derive("old", "d"), "for a", sealed},
		"another purpose": {old, "for b", sealed}, "changed": {old, "for a", changed}, "short": {old, "for a", sealed[:3]},
	} {
		if message, by := c.cookie.Open(c.purpose, c.sealed); by != nil {
			t.Errorf("%s: opened %q", name, message)
		}
	}
}
