package storage

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

const nobody = 65534

func TestTheStampBelongsToTheOwnerOfTheDirectory(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	defer syscall.Umask(syscall.Umask(0o077))
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		s.check(os.Chown(a.path, nobody, nobody))
		a.start()()
		info, err := os.Stat(a.file())
		s.check(err)
		if owner := info.Sys().(*syscall.Stat_t); owner.Uid != nobody || owner.Gid != nobody || info.Mode() != 0o644 {
			t.Errorf("the stamp has the mode %v, and belongs to %d:%d", info.Mode(), owner.Uid, owner.Gid)
		}
		var users []int
		_ = orAsOwner(info, func() error { // as an NFS server with root_squash would answer
			user, _, _ := syscall.RawSyscall(syscall.SYS_SETFSUID, ^uintptr(0), 0, 0)
			users = append(users, int(user))
			return fs.ErrPermission
		})
		if len(users) != 2 || users[0] != 0 || users[1] != nobody {
			t.Errorf("tried as %v", users)
		}
	})
}

func TestOnlyANewOwnerOfACopyMustWriteItsStamp(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a, b := s.host("a@h"), s.host("b@h")
		a.start()()
		b.copyFrom(a)
		for _, h := range []*host{a, b} { // this stops root too
			s.check(os.MkdirAll(h.file()+".new/full", 0o755))
		}
		b.refuses("can't write a stamp into /srv/db")
		for _, h := range []*host{a, b} {
			stop := h.start()
			s.locked(func() {
				if !strings.Contains(s.trouble, "can't write a stamp") {
					t.Errorf("the remark of %s is %q", h.Self, s.trouble)
				}
			})
			stop()
			b.dirs[0].Mount = true
		}
	})
}

func TestADirectoryThatTheNodeCannotWriteIsKnownBeforehand(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can write everywhere")
	}
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		s.check(os.Chmod(a.path, 0o555))
		defer func() { s.check(os.Chmod(a.path, 0o755)) }()
		if report := a.Look(t.Context(), s.stored.Record, a.dirs); !strings.Contains(report.Problem, "permission denied") {
			t.Errorf("got %+v", report)
		}
	})
}

// dirOnOtherFileSystem tries two places, because t.TempDir may be in either one.
func dirOnOtherFileSystem(t *testing.T) string {
	t.Helper()
	own, err := os.Stat(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, parent := range []string{"/dev/shm", "/var/tmp"} {
		if info, err := os.Stat(parent); err != nil || deviceOf(info) == deviceOf(own) {
			continue
		}
		if dir, err := os.MkdirTemp(parent, "stamps"); err == nil {
			t.Cleanup(func() { _ = os.RemoveAll(dir) })
			return dir
		}
	}
	t.Skip("SKIPPED: needs a second file system")
	return ""
}

func TestTheDirectoryBelowAVanishedMountGetsNoStamp(t *testing.T) {
	other := dirOnOtherFileSystem(t)
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		a.start()
		s.check(os.RemoveAll(a.path))
		s.check(os.Symlink(other, a.path))
		time.Sleep(stampEvery + time.Second)
		s.locked(func() {
			if _, err := os.Stat(a.file()); err == nil || !strings.Contains(s.trouble, "no longer on the file system") {
				t.Errorf("the stamp: %v; the remark: %q", err, s.trouble)
			}
		})
	})
}

func TestADirectoryThatWasMovedAwayIsNotReplaced(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := s.host("a@h")
		stop := a.start()
		s.check(os.RemoveAll(a.path)) // the app may make its directory anew
		s.check(os.MkdirAll(a.path+"/rows", 0o755))
		tick()
		_, err := os.Stat(a.file())
		s.check(err)

		s.check(os.Rename(a.path, t.TempDir()+"/gone"))
		s.check(os.MkdirAll(a.path+"/rows", 0o755))
		time.Sleep(2 * stampEvery)
		s.locked(func() {
			if !strings.Contains(s.trouble, "has been replaced") {
				t.Errorf("the remark is %q", s.trouble)
			}
		})
		stop()
		a.refuses("has no stamp")
	})
}
