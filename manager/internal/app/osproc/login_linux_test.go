package osproc

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/config"
)

// withNATS gives each started instance one fake login file, which contains the app's name.
func withNATS(t *testing.T, r *rig) {
	r.Files = t.TempDir()
	r.NATS = func(_ context.Context, s run.Start, dir string) (NATS, error) {
		path := filepath.Join(dir, "creds")
		return NATS{URL: "tls://h:4222", Inbox: "in", Creds: path, CA: path, Cert: path, Key: path}, os.WriteFile(path, []byte(s.App), 0o600)
	}
}

func empty(t *testing.T, dir string) bool {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	return len(entries) == 0
}

// The login files exist before the command starts. They are removed once the command's process group
// has ended.
func TestLoginFilesLastAsLongAsTheProcessGroup(t *testing.T) {
	r := shell(`cat "$REGENT_NATS_CREDS"; echo " $REGENT_NATS_URL $REGENT_NATS_INBOX $REGENT_NATS_CA $REGENT_NATS_CERT $REGENT_NATS_KEY"; echo up; exec sleep 1000`)
	withNATS(t, r)
	i := r.up(t)
	words := strings.Fields(r.text())
	if len(words) != 7 || words[0] != "a" || words[1] != "tls://h:4222" || words[2] != "in" {
		t.Fatalf("the command saw %q", words)
	}
	dir := filepath.Dir(words[3])
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 || filepath.Dir(dir) != r.Files {
		t.Errorf("%v, %v", info, err)
	}
	i.Kill(nil)
	i.Result()
	if !empty(t, r.Files) {
		t.Error("files are left after the end")
	}
}

func TestFailedStartsLeaveNoFiles(t *testing.T) {
	r := newRig("/no/such/program")
	withNATS(t, r)
	if e := r.run(t).Result(); e.Started || !empty(t, r.Files) {
		t.Errorf("exit %+v, or files are left", e)
	}
	r.NATS = func(context.Context, run.Start, string) (NATS, error) { return NATS{}, errors.New("no key") }
	if e := r.run(t).Result(); e.Started || e.Reason != "no key" || !empty(t, r.Files) {
		t.Errorf("exit %+v, or files are left", e)
	}
	r.Files = filepath.Join(t.TempDir(), "missing")
	if e := r.run(t).Result(); e.Started || !errors.Is(e.Err, os.ErrNotExist) {
		t.Errorf("exit %+v", e)
	}
}

// The disk hangs while the runner writes an app's login files. Kill must abort that start. Without
// Kill, the start must time out.
func TestStartOnHangingDiskIsKilledOrTimesOut(t *testing.T) {
	t.Parallel()
	for _, kill := range []bool{true, false} {
		hang := make(chan struct{})
		r := &Runner{
			Command: Command{App: config.App{Command: []string{"true"}}}, Groups: &fakeGroups{}, Files: t.TempDir(),
			NATS: func(context.Context, run.Start, string) (NATS, error) { <-hang; return NATS{}, nil },
		}
		t.Cleanup(func() { close(hang) })
		i := r.Start(run.Start{App: "web", Node: "n1@h"})
		if kill {
			i.Kill(errors.New("told to"))
		}
		select {
		case <-i.Done():
			if e := i.Result(); e.Started || e.Err == nil {
				t.Errorf("it ended with %+v", e)
			}
		case <-time.After(filesMax + time.Minute):
			t.Error("it hangs")
		}
	}
}
