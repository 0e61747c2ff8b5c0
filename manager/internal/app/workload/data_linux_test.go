package workload

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// oneRecord is a store for one app.
type oneRecord struct{ appdata.Stored }

func (r *oneRecord) WatchedStamps(policy.App) (appdata.Stored, error) { return r.Stored, nil }

func (r *oneRecord) ReadStamps(context.Context, policy.App) (appdata.Stored, error) {
	return r.Stored, nil
}

func (r *oneRecord) WriteStamps(_ context.Context, next appdata.Record, _ policy.Revision) (policy.Revision, error) {
	r.Record, r.Rev = next, r.Rev+1
	return r.Rev, nil
}

func TestANodeThatLacksTheProgramDoesNotBecomeTheLastOwner(t *testing.T) {
	dir, store := t.TempDir(), &oneRecord{}
	if err := os.WriteFile(dir+"/rows", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	take := func(settings storage.StamperSettings, program string) error {
		settings.Open, settings.HasLease = func() (storage.Store, error) { return store, nil }, func() bool { return true }
		settings.Highest, settings.Remark, settings.Log = func(policy.App) policy.Epoch { return 0 }, func(policy.App, string) {}, slog.Default()
		settings.GivenUp = func(policy.App) appdata.Parting { return appdata.Parting{} }
		settings.Group = func(policy.App) []policy.App { return nil }
		d := data{define(t, "web: {command: ["+program+"], data: "+dir+"}")}
		return run.Launch(time.Second, func(i *run.Instance) (run.Result, error) {
			release, err := d.Take(Host{Stamps: storage.NewStamper(settings)}, i, run.Start{App: "web", Session: "s", Epoch: 1})
			if release != nil {
				_ = release()
			}
			return run.Result{}, err
		}).Result().Err
	}
	if err := take(storage.StamperSettings{Self: "a@a"}, "sh"); err != nil {
		t.Fatal(err)
	}
	err := take(storage.StamperSettings{Self: "b@b"}, "/no/web")
	text, _ := os.ReadFile(dir + "/.regent-stamp-web")
	if err == nil || !strings.Contains(err.Error(), "/no/web") || store.Dirs[dir].Node != "a@a" || !strings.Contains(string(text), "a@a") {
		t.Errorf("got %v, the record %+v and the stamp %s", err, store.Record, text)
	}
}
