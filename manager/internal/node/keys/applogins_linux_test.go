package keys

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/testcookie"
)

// A change of the cookie replaces an app's login files. The app's user must be able to read the new
// files.
func TestRenewedLoginIsStillReadable(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: only root can give a file to another user")
	}
	first, second := twoAuthorities(t)
	dir := t.TempDir()
	logins := AppLogins{URLs: func() []string { return nil }, Authority: cred.NewCurrentAuthority(first)}
	if _, err := logins.ForCommand(t.Context(), run.Start{App: "web", Cluster: "default"}, dir, osproc.User{Name: "nobody"}); err != nil {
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
	bubble.Test(t, func(t *testing.T) {
		logins := AppLogins{URLs: func() []string { return nil }, Authority: cred.NewCurrentAuthority(authority)}
		ctx, end := context.WithCancel(t.Context())
		ended, runs, unused := &run.Start{App: "web"}, &run.Start{App: "web"}, &run.Start{App: "web"}
		err := errors.Join(logins.ForGo(ctx, ended), logins.ForGo(t.Context(), runs), logins.ForGo(t.Context(), unused))
		_, _ = ended.NATS.Token()
		_, _ = runs.NATS.Token()
		end()
		synctest.Wait()
		if len(logins.running) != 1 || err != nil {
			t.Errorf("%d logins for one running instance: %v", len(logins.running), err)
		}
	})
}

func twoAuthorities(t *testing.T) (first, second *cred.Authority) {
	t.Helper()
	first, err1 := cred.Derive(testCookie(t, testcookie.Of("first")), "default")
	second, err2 := cred.Derive(testCookie(t, testcookie.Of("other")), "default")
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return first, second
}

func TestHangingLoginFileBlocksNoOtherApp(t *testing.T) {
	t.Parallel()
	first, second := twoAuthorities(t)
	logins, s := AppLogins{URLs: func() []string { return nil }, Authority: cred.NewCurrentAuthority(first)}, run.Start{App: "web", Cluster: "default"}
	hangs, repaired, renewed := make(chan struct{}), make(chan struct{}), make(chan error)
	for range 2 {
		if _, _, err := logins.create(t.Context(), s, route{}, func(*cred.Login) error { hangs <- struct{}{}; <-repaired; return syscall.EIO }); err != nil {
			t.Fatal(err)
		}
	}
	go func() { renewed <- logins.renew(second) }()
	<-hangs
	<-hangs // the second write has not waited for the first
	_, err := logins.ForCommand(t.Context(), s, t.TempDir(), osproc.User{})
	if err := errors.Join(err, logins.ForGo(t.Context(), &s)); err != nil {
		t.Error(err)
	}
	close(repaired)
	if err := <-renewed; !errors.Is(err, syscall.EIO) {
		t.Errorf("renew: %v", err)
	}
}

func TestStartsDuringARenewalGetTheNewLogin(t *testing.T) {
	t.Parallel()
	first, second := twoAuthorities(t)
	logins := AppLogins{URLs: func() []string { return nil }, Authority: cred.NewCurrentAuthority(first)}
	start := func() (caFile string) {
		login, err := logins.ForCommand(t.Context(), run.Start{App: "web", Cluster: "default"}, t.TempDir(), osproc.User{})
		if err != nil {
			t.Error(err)
		}
		return login.CA
	}
	files, started := make([]string, 16), make(chan struct{}, 16)
	var starts sync.WaitGroup
	for n := range files {
		starts.Go(func() { files[n] = start(); started <- struct{}{} })
	}
	<-started
	logins.Authority.Set(second)
	if err := logins.renew(second); err != nil {
		t.Error(err)
	}
	starts.Wait()
	want, _ := os.ReadFile(start())
	for _, file := range files {
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is not from the new cookie: %v", file, err)
		}
	}
}
