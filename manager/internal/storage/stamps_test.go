package storage

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/fsclock"
)

// site is a store, and the nodes that share it.
type site struct {
	t *testing.T

	mu      sync.Mutex
	stored  appdata.Stored
	stale   *appdata.Stored // the answer to the next read
	down    bool
	loses   func(appdata.Record) bool // whether a write gets lost
	trouble string
	epoch   policy.Epoch
}

func inSite(t *testing.T, test func(*testing.T, *site)) {
	bubble.Test(t, func(t *testing.T) {
		test(t, &site{t: t, stored: appdata.Stored{Record: appdata.Record{App: "db"}}})
	})
}

func (s *site) locked(f func()) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *site) WatchedStamps(policy.App) (appdata.Stored, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stored, nil
}

func (s *site) ReadStamps(context.Context, policy.App) (appdata.Stored, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.stale; old != nil {
		s.stale = nil
		return *old, nil
	} else if s.down {
		return appdata.Stored{}, errors.New("no quorum")
	}
	return s.stored, nil
}

func (s *site) WriteStamps(_ context.Context, r appdata.Record, expect policy.Revision) (policy.Revision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loses != nil && s.loses(r) {
		return 0, errors.New("no leader")
	}
	if expect != s.stored.Rev {
		return 0, nil
	}
	r.Dirs = maps.Clone(r.Dirs)
	s.stored = appdata.Stored{Record: r, Rev: expect + 1}
	return s.stored.Rev, nil
}

// host is a node with one directory, which has a file.
type host struct {
	*Stamper
	site *site
	path string
	dirs []Dir

	instance *run.Instance // the latest
	givenUp  node.Name
	losses   []appdata.Loss
}

func (s *site) host(name node.Name) *host {
	h := &host{site: s, path: s.t.TempDir()}
	h.dirs = []Dir{{Name: "/srv/db", MaxLag: 15 * time.Minute, Locate: func(context.Context) (string, error) { return h.path, nil }}}
	h.Stamper = NewStamper(StamperSettings{
		Self: name, Open: func() (Store, error) { return s, nil }, HasLease: func() bool { return true }, Log: slog.New(slog.DiscardHandler),
		Highest: func(policy.App) policy.Epoch { return 0 },
		GivenUp: func(policy.App) appdata.Parting { return appdata.Parting{Holder: h.givenUp} },
		Group:   func(policy.App) []policy.App { return nil },
		Lost:    func(_ policy.App, _ policy.Epoch, loss appdata.GroupLoss) { h.losses = append(h.losses, loss.Span()) },
		Remark: func(_ policy.App, text string) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.trouble = text
		},
	})
	s.check(os.WriteFile(h.path+"/rows", nil, 0o644))
	return h
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (h *host) file() string { return filepath.Join(h.path, FileName("db")) }

// restart starts the app in the site's latest epoch.
func (h *host) restart() (stop func(), err error) { return h.restartWith(h.Take) }

func (h *host) restartWith(take func(*run.Instance, run.Start, []Dir) (func() error, error)) (stop func(), err error) {
	taken := make(chan error)
	i := run.Launch(time.Second, func(i *run.Instance) (run.Result, error) {
		release, err := take(i, run.Start{App: "db", Session: "s", Epoch: h.site.epoch}, h.dirs)
		if taken <- err; release != nil {
			if err == nil {
				<-i.Ending().Done()
			}
			err = cmp.Or(err, release())
		}
		return run.Result{}, err
	})
	h.instance = i
	stop = func() { i.Stop(); <-i.Done() }
	h.site.t.Cleanup(stop)
	return stop, <-taken
}

func (h *host) start() (stop func()) {
	h.site.t.Helper()
	h.site.epoch++
	stop, err := h.restart()
	h.site.check(err)
	synctest.Wait()
	return stop
}

func (h *host) refuses(words string) {
	h.site.t.Helper()
	h.site.epoch++
	if _, err := h.restart(); !errors.Is(err, appdata.ErrRefused) || !strings.Contains(err.Error(), words) {
		h.site.t.Fatalf("%s: got %v, want a refusal with %q", h.Self, err, words)
	}
	synctest.Wait() // the end of that instance clears the remark, which all hosts share
}

func (h *host) copyFrom(other *host) {
	h.site.check(os.RemoveAll(h.path))
	h.site.check(os.CopyFS(h.path, os.DirFS(other.path)))
	fsclock.Tick(h.site.t)
}

func (h *host) isBlank() {
	h.site.t.Helper()
	if files, _ := os.ReadDir(h.path); len(files) > 0 {
		h.site.t.Errorf("the directory has %v", files)
	}
}

func TestAnOldAnswerOfTheStoreStampsNothing(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b, c := s.host("a@h"), s.host("b@h"), s.host("c@h")
		a.start()()
		b.copyFrom(a)
		c.copyFrom(a)
		old := s.stored
		b.start()()
		s.stale = &old
		c.refuses("from before the last owner")
	})
}

func TestAMountMayNotLag(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		for _, h := range []*host{a, b} {
			h.dirs[0].Mount, h.dirs[0].MaxLag = true, 0
		}
		stop := a.start()
		b.refuses("has no stamp")
		b.copyFrom(a)
		time.Sleep(stampEvery + time.Second)
		stop()
		b.refuses("an older copy of the disk")
		b.path = a.path
		b.start()
	})
}

func TestTheOwnerRepairsItsStampAndItsRecord(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		stop := a.start()
		s.locked(func() { s.stored = appdata.Stored{Record: appdata.Record{App: "db"}} })
		s.check(os.Remove(a.file()))
		time.Sleep(stampEvery + time.Second)
		s.host("b@h").refuses("has no stamp")
		s.check(os.Remove(a.file()))
		stop()
		a.start()
	})
}

func TestTheFinalStampOutlastsAnElection(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		stop := s.host("a@h").start()
		s.locked(func() { s.down = true })
		time.AfterFunc(time.Second, func() { s.locked(func() { s.down = false }) })
		stop()
		if e := s.stored.Dirs["/srv/db"]; e.Final == 0 {
			t.Errorf("the record has no final stamp: %+v", e)
		}
	})
}

func TestAFinalStampWithoutAStoreIsSoonGivenUpAndLogged(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		var log strings.Builder
		a := s.host("a@h")
		a.Log = slog.New(slog.NewTextHandler(&log, nil))
		stop := a.start()
		s.locked(func() { s.down = true })
		began := time.Now()
		stop()
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("the end took %v", took)
		}
		if !strings.Contains(log.String(), "no final stamp") || !strings.Contains(log.String(), "no quorum") {
			t.Errorf("the log has %q", log.String())
		}
	})
}

func TestARestartNeedsNoStore(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		a.start()()
		s.locked(func() { s.down = true })
		stop, err := a.restart()
		s.check(err)
		stop()
		a.refuses("no quorum")
	})
}

func TestALinkInThePlaceOfTheStampLeadsNowhere(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, target := s.host("a@h"), t.TempDir()+"/target"
		s.check(os.WriteFile(target, []byte("mine"), 0o600))
		for _, link := range []string{a.file(), a.file() + ".new"} {
			if os.Symlink(target, link) != nil {
				t.Skip("this user can't make links")
			}
		}
		a.start()()
		if text, _ := os.ReadFile(target); string(text) != "mine" {
			t.Errorf("the target has %q", text)
		}
		s.check(os.Rename(a.file(), target))
		s.check(os.Symlink(target, a.file()))
		a.refuses("has no stamp")
	})
}

func TestDataThatHangsEndsOnlyAStart(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, hangs, cured := s.host("a@h"), false, make(chan struct{})
		defer close(cured)
		a.dirs[0].Locate = func(context.Context) (string, error) {
			s.mu.Lock()
			waits := hangs
			if s.mu.Unlock(); waits {
				<-cured
			}
			return a.path, nil
		}
		stop := a.start()
		s.locked(func() { hangs = true })
		time.Sleep(stampEvery + answerMax + time.Second)
		s.locked(func() {
			if !strings.Contains(s.trouble, "does not answer") {
				t.Errorf("the remark is %q", s.trouble)
			}
		})
		stop()
		a.refuses("does not answer")
	})
}

func TestOnlyTheLastOwnerEmptiesTheRecordOfAnAppWithoutData(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		dirs := b.dirs
		a.dirs, b.dirs = nil, nil
		b.refuses("lacks the key data")
		a.start()()
		b.dirs = dirs
		b.start()
	})
}

func TestAChangedPathNeedsTheStamp(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		a.start()()
		old := a.path
		a.dirs[0].Name, a.path = "/srv/new", t.TempDir()
		a.refuses("/srv/new is empty or missing")
		s.check(os.CopyFS(a.path, os.DirFS(old)))
		a.start()
	})
}

func TestAnAcceptedEmptyDirectoryStaysEmpty(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		s.check(os.Remove(b.path + "/rows"))
		s.check(b.Accept(t.Context(), "db"))
		a.refuses("has accepted the data of b@h")
		b.start()()
		b.isBlank()
		a.refuses("from before the last owner")
	})
}
