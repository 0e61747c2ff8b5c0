package cred

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/testcookie"
)

// A server reads at most 4096 bytes of the line with which a client logs in. The other fields of that line need about 400.
func TestTokenOfEachRoleFitsIntoALine(t *testing.T) {
	a := must(Derive(must(NewCookie(testcookie.Of("long"), false)), strings.Repeat("c", 32)))
	for _, r := range access.Roles {
		if token := must(must(a.NewLogin(Grant{Name: strings.Repeat("n", 64), Role: r, Expires: time.Now()})).Token()); len(token) > 3650 {
			t.Errorf("the token of %s has %d bytes", r, len(token))
		}
	}
}
