package storage

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/trouble/fault"
)

// tick waits until the owner has looked at its directories.
func tick() {
	time.Sleep(2 * lookEvery)
	synctest.Wait()
}

func TestACopyThatHasLostItsFilesIsRefused(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		s.check(os.Remove(b.path + "/rows"))
		b.refuses("has only the stamp")
		s.locked(func() { s.stored = appdata.Stored{Record: appdata.Record{App: "db"}} })
		b.refuses("has only the stamp. The current data was last on a@h")
	})
}

// An admin empties the directory of a stopped member, for a restore. That must not become the app's current data.
func TestAnIdleInstanceStampsNoEmptiedDirectory(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		stop, err := a.restartWith(a.TakeStill)
		s.check(err)
		s.check(os.Remove(a.path + "/rows"))
		tick()
		stop()
		if _, err := a.restartWith(a.TakeStill); err == nil {
			t.Error("the next idle instance has taken the directory")
		}
		b.copyFrom(a)
		b.refuses("has only the stamp")
		if _, err := b.restartWith(b.TakeStill); fault.Of(err) != fault.WrongData { // otherwise the group would stay there
			t.Errorf("an idle instance on the copy gets %v", err)
		}
	})
}

func TestAnAppMayEmptyItsDirectory(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		stop := a.start()
		a.instance.Kill(nil)
		stop()
		s.check(os.Remove(a.path + "/rows")) // too late for a stamp
		a.start()()

		s.check(os.WriteFile(a.path+"/rows", nil, 0o644))
		stop = a.start()
		s.check(os.Remove(a.path + "/rows"))
		tick()
		a.instance.Kill(nil)
		stop()
		b.copyFrom(a)
		b.givenUp = a.Self
		b.start()
	})
}

// A failed initdb removes all that it finds, and also the directory if it has made that.
func TestADirectoryThatIsBlankAgainStaysBlank(t *testing.T) {
	for _, existed := range []bool{true, false} {
		inSite(t, func(t *testing.T, s *site) {
			a := s.host("a@h")
			empty := func() {
				if s.check(os.RemoveAll(a.path)); existed {
					s.check(os.Mkdir(a.path, 0o755))
				}
			}
			empty()
			for range 2 {
				stop := a.start()
				a.isBlank()
				s.check(os.MkdirAll(a.path+"/base", 0o755))
				tick()
				_, err := os.Stat(a.file())
				s.check(err)
				empty()
				stop()
			}
			a.start()
			a.isBlank()
		})
	}
}

func TestACopyFallsBehindABlankDirectory(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		stop := a.start()
		b.copyFrom(a)
		s.check(errors.Join(os.Remove(a.path+"/rows"), os.Remove(a.file())))
		time.Sleep(20 * time.Minute)
		stop()
		a.isBlank()
		b.refuses("behind")
	})
}

func TestARemovedStampIsBackBeforeAKillCanBlockTheApp(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		stop := a.start()
		s.check(os.Remove(a.file()))
		tick()
		a.instance.Kill(nil)
		stop()

		stop = a.start()
		s.check(os.Remove(a.file()))
		a.instance.KillSlowStart(errors.New("too slow"))
		stop()

		stop = a.start()
		s.check(os.Remove(a.file()))
		a.instance.Kill(nil) // another node may have the directory by now
		stop()
		a.refuses("has no stamp")
	})
}

func TestAMountIsReleasedOnlyAfterASlowWrite(t *testing.T) {
	for _, duringStart := range []bool{false, true} {
		for _, end := range []string{"the write ends", "the lease ends", "a fence"} {
			inSite(t, func(t *testing.T, s *site) {
				a, cured := s.host("a@h"), make(chan struct{})
				var slow, expired atomic.Bool
				a.HasLease = func() bool { return !expired.Load() }
				a.dirs = []Dir{{Name: "/srv/db", Mount: true, Locate: func(context.Context) (string, error) {
					if slow.Load() {
						<-cured
					}
					return a.path, nil
				}}}
				slow.Store(duringStart)
				i := run.Launch(time.Hour, func(i *run.Instance) (run.Result, error) {
					release, _ := a.Take(i, run.Start{App: "db", Session: "s", Epoch: 1}, a.dirs)
					<-i.Ending().Done()
					return run.Result{}, release()
				})
				tick()
				slow.Store(true)
				tick()
				if end == "the lease ends" {
					i.KillSlowStart(errors.New("too slow"))
				}
				i.Stop()
				time.Sleep(5 * time.Minute)
				s.locked(func() {
					if async.Closed(i.Done()) || !strings.Contains(s.trouble, "the unmount waits") {
						t.Errorf("%s: the release has not waited, or the remark is wrong: %q", end, s.trouble)
					}
				})
				switch end {
				case "the write ends":
					close(cured)
				case "the lease ends":
					defer close(cured)
					expired.Store(true)
				default:
					defer close(cured)
					i.Kill(nil)
				}
				if !async.ReceiveWithin(t.Context(), i.Done(), 2*leaseEvery) {
					t.Errorf("%s: the release still waits", end)
				}
			})
		}
	}
}

func TestAnOldCopyThatComesBetweenTheRunsOfAJobGetsNoStamp(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, backup := s.host("a@h"), s.host("b@h")
		stop := a.start()
		backup.copyFrom(a)
		time.Sleep(time.Hour)
		stop()
		a.copyFrom(backup)
		time.Sleep(stampEvery)
		a.KeepIdle(t.Context(), "db", a.dirs)
		a.refuses("behind")
	})
}

func TestOnlyTheTimeInWhichTheAppRunsIsLag(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		time.Sleep(24 * time.Hour)
		a.start()()
		if report := b.Look(t.Context(), s.stored.Record, b.dirs); report.State != appdata.Fit {
			t.Errorf("after a long stop: %+v", report)
		}
		for range 40 { // each run is too short for a second stamp
			stop := a.start()
			time.Sleep(stampEvery / 2)
			stop()
		}
		b.refuses("behind")
	})
}

func TestADirectoryThatTheAppNeverCreatesIsTrouble(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		a.path += "/typo"
		a.start()
		for _, want := range []string{"", "/srv/db does not exist"} {
			s.locked(func() {
				if got, _, _ := strings.Cut(s.trouble, ","); got != want {
					t.Errorf("the remark is %q, want %q", s.trouble, want)
				}
			})
			time.Sleep(2 * createMax)
		}
		if report := a.Look(t.Context(), s.stored.Record, a.dirs); report.IsCopy {
			t.Errorf("a directory without a stamp has a lag: %+v", report)
		}
	})
}

func TestTheNextStartOutdatesAStampWithoutARecord(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		b.Highest = func(policy.App) policy.Epoch { return 100 } // a third node has a foreign stamp
		b.HasLease = func() bool {                               // until it has stamped
			dir := b.dirs[0].open(t.Context(), "db")
			defer dir.close()
			return dir.Stamp.Node != b.Self
		}
		b.refuses("lost its lease")
		a.start()()
		b.refuses("from before the last owner")
	})
}

func TestAStartDuringAnElectionRecordsOnWhichDataItBegins(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		b.dirs[0].Kept = true
		elected := time.Now().Add(retryPause / 2)
		s.loses = func(r appdata.Record) bool { return r.Dirs["/srv/db"].Node == b.Self && time.Now().Before(elected) }
		b.start()()
		if bases := s.stored.Bases; len(bases) != 1 || bases[0].Node != a.Self {
			t.Errorf("the bases are %+v, so a standby takes its copy from a for data that b lacks", bases)
		}
	})
}
