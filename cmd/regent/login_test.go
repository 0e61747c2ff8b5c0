package main

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/testcookie"
)

// The login has expired by this machine's clock, but that clock may be ahead.
func TestServersDecideWhetherALoginHasExpired(t *testing.T) {
	cookie, err := cred.NewCookie(testcookie.Of("roles"), false)
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(cookie, "default")
	if err != nil {
		t.Fatal(err)
	}
	l, err := a.NewLogin(cred.Grant{Name: "alice", Role: access.Viewer, Expires: time.Now().Add(-time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := l.Save(dir, cred.Access{Server: "tls://127.0.0.1:1", Embedded: true}); err != nil {
		t.Fatal(err)
	}
	status, _, err := newRoot().Find([]string{"status"})
	if err != nil {
		t.Fatal(err)
	}
	login := target{command: status, loginFlags: loginFlags{files: cred.Access{Creds: dir}}}
	if err := login.readLogin(); err != nil || login.who.Name != "alice" {
		t.Errorf("%s is refused before a server is asked: %v", login.who.Name, err)
	}
}

// Login files are handed to another person, so they must not contain the password from NATS_URL.
func TestNewLoginOmitsPasswordOfURL(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	t.Setenv("REGENT_COOKIE", testcookie.Of("roles"))
	t.Setenv("NATS_URL", "tls://user:hunter2@127.0.0.1:1")
	f := credsCommand{target: target{cluster: defaultCluster}, dir: t.TempDir(), app: "web"}
	var out strings.Builder
	f.command = &cobra.Command{}
	f.command.SetOut(&out)
	f.command.SetErr(&out)
	if err := f.write(t.Context()); err != nil {
		t.Fatal(err)
	}
	saved, err := cred.Access{Creds: f.dir}.WithDir()
	if err != nil || saved.Server != "tls://127.0.0.1:1" || strings.Contains(out.String(), "hunter2") {
		t.Errorf("saved %q, printed %q, error %v", saved.Server, out.String(), err)
	}
}
