package manager

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/tests/testcookie"
)

// A change of the cookie replaces an app's login files. The app's user must be able to read the new
// files.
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
	dir := t.TempDir()
	logins := appLogins{authority: cred.NewCurrentAuthority(first)}
	if _, err := logins.forCommand(t.Context(), run.Start{App: "web", Cluster: "default"}, dir, osproc.User{Name: "nobody"}); err != nil {
		t.Fatal(err)
	}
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

func TestLoginsOfEndedInstancesAreForgotten(t *testing.T) {
	authority, err := cred.Derive(testCookie(t, testcookie.Of("first")), "default")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		logins := appLogins{authority: cred.NewCurrentAuthority(authority)}
		ctx, end := context.WithCancel(t.Context())
		s := &run.Start{App: "web", Cluster: "default"}
		err := errors.Join(logins.forGo(ctx, s), logins.forGo(t.Context(), s))
		end()
		synctest.Wait()
		if len(logins.running) != 1 || err != nil {
			t.Errorf("%d logins for one running instance: %v", len(logins.running), err)
		}
	})
}
