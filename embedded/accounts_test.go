package embedded

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

func testAuthority(t *testing.T) *cred.Authority {
	t.Helper()
	c, err := cred.NewCookie(testcookie.Of("accounts"), false)
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(c, "test")
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestOwnAccountsAreLoadedAtStart(t *testing.T) {
	a := testAuthority(t)
	s, err := Start(t.Context(), Options{Name: "a", Authority: a, DataDir: t.TempDir(), ClientListen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	loaded, err := s.nats.Accountz(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name := range a.AccountJWTs(a, nil) {
		if !slices.Contains(loaded.Accounts, name) {
			t.Errorf("account %s is not loaded", name)
		}
	}
}

// nats-server refuses all logins of an expired account.
func TestAppAccountDoesNotStayExpired(t *testing.T) {
	a := testAuthority(t)
	s, err := Start(t.Context(), Options{Name: "a", Authority: a, DataDir: t.TempDir(), ClientListen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	account, err := s.nats.LookupAccount(a.Identity().AppAccount("web"))
	if err != nil {
		t.Fatal(err)
	}
	(*atomic.Bool)(reflect.ValueOf(account).Elem().FieldByName("expired").Addr().UnsafePointer()).Store(true)
	wait.Seeing(t, "the account is no longer expired", func() (string, bool) {
		_, err := s.nats.LookupAccount(account.Name)
		return fmt.Sprint("its last lookup has returned ", err), !account.IsExpired()
	})
}

// Anybody with a client certificate can make the server look up accounts. Such lookups must neither
// fill the server's memory nor lock out the cluster's real apps.
func TestAccountsOfUnknownAppsAreLimited(t *testing.T) {
	authority := testAuthority(t)
	id := authority.Identity()
	var apps []string
	for i := range accountsMax {
		apps = append(apps, fmt.Sprintf("app%d", i))
	}
	r := newAccounts(authority, func() []string { return apps }, nil)
	if err := r.storeAll(); err != nil {
		t.Fatal(err)
	}
	fetch := func(app string) error {
		token, err := r.Fetch(id.AppAccount(app))
		if err == nil {
			_, err = jwt.DecodeAccountClaims(token)
		}
		return err
	}
	for _, app := range apps[1:] {
		if err := fetch(app); err != nil {
			t.Fatalf("%s: %v", app, err)
		}
	}
	for i := range accountsMax {
		if err := fetch(fmt.Sprintf("unknown%d", i)); err != nil {
			t.Fatalf("unknown app %d: %v", i, err)
		}
	}
	if err := fetch("one more"); !errors.Is(err, server.ErrMissingAccount) {
		t.Errorf("one unknown app too many: %v", err)
	}
	for _, app := range []string{apps[0], apps[1], "unknown1"} {
		if err := fetch(app); err != nil {
			t.Errorf("%s is shut out: %v", app, err)
		}
	}
	if _, err := r.Fetch("A-other"); !errors.Is(err, server.ErrMissingAccount) {
		t.Errorf("an account that is no app's: %v", err)
	}
}
