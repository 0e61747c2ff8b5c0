package access

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyTheLastValidLoginOfANameCounts(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	soon := now.Add(expiryWarning - time.Minute)
	all := Logins{
		{Name: "ending", Expires: soon}, {Name: "ending", Expires: now.Add(time.Hour)},
		{Name: "renewed", Expires: soon}, {Name: "renewed", Expires: now.Add(expiryWarning)},
		{Name: "revoked", Expires: soon, Revoked: true}, {Name: "ended", Expires: now}, {Name: "endless"},
	}
	want := []string{"the login of ending expires on 2030-01-14 at 23:59 UTC"}
	if got := ExpiringLogins(now, all, Servers{}); !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
