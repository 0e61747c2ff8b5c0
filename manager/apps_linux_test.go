package manager

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/tests/testcookie"
)

// TestRenewedLoginIsStillReadable: another cookie replaces the files of an app,
// and the app's user must be able to read the new ones.
func TestRenewedLoginIsStillReadable(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: only root can give a file to another user")
	}
	first, err := cred.Derive(testCookie(t, testcookie.Of("first")), "default")
	if err != nil {
		t.Fatal(err)
	}
	second, err := cred.Derive(testCookie(t, testcookie.Of("other")), "default")
	if err != nil {
		t.Fatal(err)
	}
	login, err := first.NewLogin(cred.Grant{Name: "app"})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := login.Write(dir); err != nil {
		t.Fatal(err)
	}
	logins := appLogins{all: []granted{{login: login, dir: dir, user: osproc.User{Name: "nobody"}}}}
	if err := logins.renew(second); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil || len(files) != 4 {
		t.Fatal(files, err)
	}
	for _, f := range files {
		info, err := os.Stat(f)
		if err != nil {
			t.Fatal(err)
		}
		if uid := info.Sys().(*syscall.Stat_t).Uid; uid == 0 || info.Mode().Perm() != 0o600 {
			t.Errorf("%s belongs to user %d, mode %v", f, uid, info.Mode())
		}
	}
}

// A start must not check the logins of all other apps, but those of ended apps must go at some time.
func TestEndedLoginsAreRemovedNowAndThen(t *testing.T) {
	var l appLogins
	dir := t.TempDir()
	for range 100 {
		l.addLocked(granted{login: new(cred.Login), dir: dir})
	}
	removals := 0
	for range 1000 {
		before := len(l.all)
		l.addLocked(granted{login: new(cred.Login), dir: filepath.Join(dir, "ended")})
		if len(l.all) <= before {
			removals++
		}
	}
	if removals > 20 || len(l.all) < 100 || len(l.all) > 200 {
		t.Errorf("%d logins after %d removals, with 100 running apps", len(l.all), removals)
	}
}
