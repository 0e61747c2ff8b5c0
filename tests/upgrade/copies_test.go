//go:build linux

package upgrade

import (
	"os"
	"os/exec"
	"testing"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

func needsRsync(t *testing.T) {
	if _, err := exec.LookPath("rsync"); err != nil {
		t.Skip("needs rsync")
	}
}

// awaitCopy returns the report of a standby that has a whole copy.
func (s dataSite) awaitCopy(n node.Name) appdata.CopyReport {
	s.T.Helper()
	ask := func() (status.Document, error) { return s.Status() }
	d := rig.AwaitStatus(s.T, string(n)+" has a copy", ask, func(d status.Document) bool {
		return len(d.Apps) > 0 && d.Apps[0].Candidate(n).Copy.Made != 0
	})
	return d.Apps[0].Candidate(n).Copy
}

// moveWithFile writes a file on the owner, and moves the app. The next owner must have the file, and must set nothing aside.
func (s dataSite) moveWithFile(from, to, file string) {
	s.T.Helper()
	before := s.epoch()
	s.Write(s.dir(from)+"/"+file, file)
	s.do("takeover", "web", "--to", to)
	s.awaitRun(to, before)
	if got, err := os.ReadFile(s.dir(to) + "/" + file); string(got) != file {
		promise.Broken(s.T, "%s has %q in %s (%v)", to, got, file, err)
	}
	if aside := s.awaitCopy(node.Name(from)).Aside; aside != "" {
		s.T.Errorf("%s has set aside %s", from, aside)
	}
}

func TestCopiesOutlastAnUpgrade(t *testing.T) {
	needsRsync(t)
	forEachReleaseSince(t, "0.5.0", func(t *testing.T, r rig.Released) {
		s := newDataSite(t, r, false, "copy_every: 1h, ")
		s.Write(s.dir(best)+"/old", "old")
		s.start(second)
		before := s.awaitCopy(second)
		if before.Instant != (r.Name != "0.5.0") {
			t.Fatalf("the release has made the copy %+v", before)
		}
		s.halt(second) // first, so that the copy stays as it is
		s.halt()

		epoch := s.epoch()
		s.upgrade()
		s.start(onlyVoter)
		s.start(second)
		if now := s.awaitCopy(second); now.Made != before.Made || now.Instant != before.Instant {
			promise.Broken(t, "the copy was %+v, and is %+v", before, now)
		}
		s.start(best)
		s.continues(best, epoch)
		s.wantNoRunOn(second)
		s.moveWithFile(best, second, "new")
		if got := s.Read(s.dir(second) + "/old"); got != "old" {
			promise.Broken(t, "the old file has %q", got)
		}
	})
}

// Each version is the holder once, and the standby once.
func TestCopiesBesideTheOldestMate(t *testing.T) {
	needsRsync(t)
	s := newMixedDataSite(t, false, "copy_every: 1h, copy_except: ['*.tmp'], ")
	s.awaitCopy(second)
	for _, move := range [][2]string{{best, second}, {second, best}} {
		from, to := move[0], move[1]
		s.Write(s.dir(from)+"/"+from+".tmp", "left out")
		s.moveWithFile(from, to, "of "+from)
		if _, err := os.Stat(s.dir(to) + "/" + from + ".tmp"); err == nil {
			t.Errorf("%s has got a file that copy_except leaves out", to)
		}
	}
}
