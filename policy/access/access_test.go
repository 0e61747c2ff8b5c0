package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var day = time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)

func login(name, key string) Login {
	return Login{Name: name, Role: Viewer, Key: key, Issued: day, Expires: day.Add(time.Hour)}
}

var (
	own      = Servers{Cookies: []string{"now"}}
	external = Servers{External: true}
)

func TestHigherRolesIncludeLowerRoles(t *testing.T) {
	for i, r := range Roles {
		for j, other := range Roles {
			if r.Includes(other) != (i >= j) {
				t.Errorf("%s includes %s: %t", r, other, r.Includes(other))
			}
		}
		if i > 0 && !slices.Equal(r.Verbs()[:len(Roles[i-1].Verbs())], Roles[i-1].Verbs()) {
			t.Errorf("%s may not do what %s may", r, Roles[i-1])
		}
	}
	if Role("").Includes(Viewer) || len(Role("boss").Verbs()) > 0 {
		t.Error("who has no role may do something")
	}
}

func TestLoginsCanBeAddedRevokedAndExpire(t *testing.T) {
	var all Logins
	var err error
	for _, l := range []Login{login("alice", "A1"), login("bob", "B"), login("alice", "A2")} {
		if all, err = all.Add(l, own, day); err != nil {
			t.Fatal(err)
		}
	}
	if again, err := all.Add(all[0], own, day); err != nil || len(again) != len(all) {
		t.Errorf("a request that the client repeats: %v, %v", again, err)
	}
	if _, err := all.Revoke("alic"); !errors.Is(err, ErrNoLogin) || !strings.Contains(err.Error(), "alice, bob") {
		t.Errorf("a name that nobody has: %v", err)
	}
	revoked, err := all.Revoke("Alice")
	if err != nil || !slices.Equal(revoked.RevokedKeys(), []string{"A1", "A2"}) {
		t.Errorf("%v, %v", revoked, err)
	}
	for _, tc := range []struct {
		key  string
		at   time.Time
		name string
		want error
	}{
		{"A1", day, "alice", ErrRevoked},
		{"B", day, "bob", nil},
		{"B", day.Add(time.Hour), "bob", ErrExpired},
		{"somebody else's", day, "", nil},
	} {
		if l, err := revoked.Lookup(tc.key, own, tc.at); l.Name != tc.name || !errors.Is(err, tc.want) {
			t.Errorf("%s: %+v, %v", tc.key, l, err)
		}
	}
}

// A revoked login stays revoked, even if the node later reads an outdated list of logins.
func TestOutdatedListDoesNotUndoARevocation(t *testing.T) {
	old := Logins{login("alice", "A"), login("bob", "B")}
	revoked, err := old.Revoke("alice")
	if err != nil {
		t.Fatal(err)
	}
	for _, read := range []Logins{old, old[1:], nil} {
		if got := read.After(revoked, own, day); !slices.Equal(got.RevokedKeys(), []string{"A"}) {
			t.Errorf("after %v it goes by %v", read, got)
		}
		if got := read.After(revoked, own, day.Add(time.Hour)); len(got) != len(read) {
			t.Errorf("it remembers a login that has expired: %v", got)
		}
	}
}

// When the list of logins is full, it drops only logins that no longer work.
func TestFullListForgetsOnlyInvalidLogins(t *testing.T) {
	never := func(l Login) Login { l.Expires = time.Time{}; return l }
	revoked := func(l Login) Login { l.Revoked = true; return l }
	signed := func(l Login, cookie string) Login { l.Cookie = cookie; return l }
	l := login("mallory", "M")
	for name, tc := range map[string]struct {
		login   Login
		servers Servers
		at      time.Time
		forgets bool
	}{
		"valid":                          {l, own, day, false},
		"expired":                        {l, own, day.Add(time.Hour), true},
		"revoked":                        {revoked(l), own, day, false},
		"revoked, never expires":         {revoked(signed(never(l), "now")), own, day.AddDate(10, 0, 0), false},
		"its cookie was replaced":        {revoked(signed(never(l), "old")), own, day, true},
		"its cookie is not known":        {revoked(never(l)), own, day, false},
		"external: valid":                {signed(l, "old"), external, day, false},
		"external: expired":              {l, external, day.Add(time.Hour), true},
		"external: revoked, not expired": {revoked(never(l)), external, day, true},
	} {
		all := Logins{tc.login}
		for i := range loginsMax - 1 {
			all = append(all, never(login("ci", fmt.Sprint(i))))
		}
		next, err := all.Add(login("one-more", "x"), tc.servers, tc.at)
		if !tc.forgets {
			if !errors.Is(err, ErrTooMany) {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if err != nil || len(next) != loginsMax || next.find("M") >= 0 {
			t.Errorf("%s: %d logins, %v", name, len(next), err)
		}
		if again := next.After(all, tc.servers, tc.at); again.find("M") >= 0 {
			t.Errorf("%s: a node brings back what the list has forgotten", name)
		}
	}
}

func TestCheckName(t *testing.T) {
	for name, ok := range map[string]bool{
		"alice": true, "a.b@example.org": true, "7": true,
		"": false, "-x": false, "a b": false, "a\n": false, "ä": false, CookieHolder: false, "Cookie": false, strings.Repeat("a", 65): false,
	} {
		if err := CheckName(name); (err == nil) != ok {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestDamagedLoginsLockNobodyOut(t *testing.T) {
	all := Logins{{Key: "", Revoked: true}, {Key: "*", Revoked: true}}
	if _, err := all.Lookup("", Servers{}, time.Time{}); err != nil || len(all.RevokedKeys()) > 0 {
		t.Errorf("%v, revoked: %q", err, all.RevokedKeys())
	}
}

func TestUnlistedLoginMayNotEndANode(t *testing.T) {
	for c, may := range map[Caller]bool{{Name: "lost"}: false, {Role: Operator}: false, {Role: Admin}: true, {Name: CookieHolder}: true} {
		if c.MayChooseType("permanent", Servers{}) != may || !c.MayChooseType("temporary", Servers{}) {
			t.Errorf("%+v", c)
		}
	}
}
