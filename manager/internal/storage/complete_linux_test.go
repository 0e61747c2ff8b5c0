package storage

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/kit/fsclock"
)

func (h *host) look() appdata.Report { return h.Look(h.site.t.Context(), h.site.stored.Record, h.dirs) }

// fail starts the app, which does something and fails.
func (h *host) fail(work func()) {
	h.site.t.Helper()
	stop := h.start()
	work()
	stop()
	h.UndoFailedStart(h.site.t.Context(), []policy.App{"db"})
}

// takeNoStamp makes each write of a stamp fail, as a full disk does.
func (h *host) takeNoStamp() { h.site.check(os.MkdirAll(h.file()+".new/full", 0o755)) }

func TestAStartOnAnIncompleteCopyNeedsConsentAndNamesItsLoss(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		stop := a.start()
		b.copyFrom(a)
		time.Sleep(20 * time.Second)
		stop()
		b.refuses("incomplete copy")
		b.givenUp = "c@h"
		b.refuses("incomplete copy")
		b.givenUp = "a@h"
		b.start()
		if len(b.losses) != 1 || b.losses[0].Holder != "a@h" || b.losses[0].To.Sub(b.losses[0].From) != 20*time.Second {
			t.Errorf("the losses are %v", b.losses)
		}
	})
}

func TestAStartWithoutAStampEndsTheFinalStamp(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		a.takeNoStamp()
		a.start()()
		b.refuses("incomplete copy")
	})
}

func TestAFullShareBlocksNoStartButAFullCopyDoes(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b, c := s.host("a@h"), s.host("b@h"), s.host("c@h")
		a.start()()
		a.takeNoStamp()
		c.copyFrom(a)
		c.refuses("can't write a stamp")
		b.path = a.path
		b.start()()
		a.start()
		if len(a.losses)+len(b.losses) > 0 {
			t.Errorf("the losses are %v and %v", a.losses, b.losses)
		}
	})
}

// A link stands for a replica of a whole file system, in which the stamp seems to be the same file.
func TestADirectoryThatWasBehindIsNotShared(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()
		s.check(os.Link(a.file(), b.file()))
		time.Sleep(stampEvery)
		tick()
		b.look()
		s.check(errors.Join(os.Remove(b.file()), os.Link(a.file(), b.file())))
		if r := b.look(); !r.Incomplete || r.Lag != 0 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestOnlyAStartThatHasChangedNothingIsUndone(t *testing.T) {
	for name, change := range map[string]func(dir string) error{
		"nothing":          nil,
		"a new file":       func(dir string) error { return os.WriteFile(dir+"/new", nil, 0o644) },
		"a removed file":   func(dir string) error { return os.Remove(dir + "/rows") },
		"a removal inside": func(dir string) error { return os.Remove(dir + "/deep/file") },
		"a write with an old date": func(dir string) error {
			file := dir + "/deep/file"
			return errors.Join(os.WriteFile(file, []byte("new"), 0o644), os.Chtimes(file, time.Unix(1, 0), time.Unix(1, 0)))
		},
	} {
		inSite(t, func(t *testing.T, s *site) {
			a, b, c := s.host("a@h"), s.host("b@h"), s.host("c@h")
			s.check(errors.Join(os.Mkdir(a.path+"/deep", 0o755), os.WriteFile(a.path+"/deep/file", []byte("old"), 0o644)))
			a.start()()
			b.copyFrom(a)
			c.copyFrom(a)
			b.fail(func() {
				if change != nil {
					s.check(change(b.path))
				}
			})
			if r := c.look(); (r.State == appdata.Fit) != (change == nil) || r.Incomplete {
				t.Errorf("after %s: %+v", name, r)
			}
		})
	}
}

func TestACopyOfAnUndoneStartIsNoNewerThanItsSource(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b, c := s.host("a@h"), s.host("b@h"), s.host("c@h")
		stop := a.start()
		b.copyFrom(a)
		stop()
		b.givenUp = "a@h"
		b.fail(func() { c.copyFrom(b) })
		c.refuses("incomplete copy. The current data was last on a@h")
		for range 20 {
			b.fail(func() {})
		}
		c.refuses("from before the last owner")
		if len(b.losses) != 1 {
			t.Errorf("the losses are %v", b.losses)
		}
		a.start()
	})
}

func TestAFailedStartOnTheHolderLeavesACopyComplete(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		a.fail(func() {})
		a.fail(func() {})
		b.start()
	})
}

func TestAStartThatHasRunWellIsNotUndone(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		b.fail(func() {
			s.check(b.instance.MarkStarted())
			time.Sleep(2 * provenAfter)
		})
		a.refuses("from before the last owner")
	})
}

func TestAStampForAFullDiskChangesNoOtherFile(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		a.start()()
		dir := a.dirs[0].open(t.Context(), "db")
		defer dir.close()
		shorter := dir.Stamp
		shorter.ID = "x"
		s.check(dir.overwrite(shorter))
		if got, err := dir.readStamp(); got != shorter || !dir.Original {
			t.Errorf("got %+v, %v", got, err)
		}
		s.check(errors.Join(os.Remove(a.file()), os.Symlink("rows", a.file())))
		if err := dir.overwrite(shorter); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("through a link: %v", err)
		}
	})
}

func TestALinkToAStampOf040DoesNotRenewItsCopy(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()
		text, err := policy.EncodeJSON(s.stored.Dirs["/srv/db"].Stamp)
		s.check(errors.Join(err, os.WriteFile(b.file(), text, 0o644)))
		before := b.look().Copied
		for range 1000 {
			fsclock.Tick(t)
			if now, _ := os.Stat(t.TempDir()); policy.TimeOf(now.ModTime()) > before+1 {
				break
			}
		}
		s.check(os.Link(b.file(), t.TempDir()+"/stamp"))
		if after := b.look().Copied; after != before {
			t.Errorf("the copy was from %d, and is from %d", before, after)
		}
	})
}

func TestAStartThatHasChangedOnlyLeftOutFilesIsUndone(t *testing.T) {
	for file, want := range map[string]bool{"new.log": true, "cache/new": true, "deep/old.log": true, "new": false} {
		inSite(t, func(t *testing.T, s *site) {
			a, b, c := s.host("a@h"), s.host("b@h"), s.host("c@h")
			s.check(errors.Join(os.Mkdir(a.path+"/deep", 0o755), os.WriteFile(a.path+"/deep/old.log", nil, 0o644)))
			a.start()()
			b.copyFrom(a)
			c.copyFrom(a)
			b.dirs[0].Except = exceptOf(t, "*.log", "cache/")
			b.fail(func() {
				s.check(errors.Join(os.Mkdir(b.path+"/cache", 0o755), os.WriteFile(b.path+"/"+file, []byte("new"), 0o644)))
			})
			if r := c.look(); (r.State == appdata.Fit) != want {
				t.Errorf("after a write to %s: %+v", file, r)
			}
		})
	}
}
