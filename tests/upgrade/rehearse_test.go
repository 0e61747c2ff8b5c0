//go:build linux

package upgrade

import (
	"slices"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// Version 0.3.0 knows no rehearsal. It is neither a standby nor a leader of one, and leaves the app alone while it is on a worse node.
func TestRehearsalBesideAnOlderNode(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const last, older, home = "node1@lxw", "node2@lxw", "node3@lxw"
	release := rig.Releases[slices.IndexFunc(rig.Releases, func(r rig.Released) bool { return r.Name == "0.3.0" })]
	s := newSite(t, rig.Release(t, release.Commit), 3, 0)
	s.boot(older)
	s.upgrade()
	s.boot(last, home)
	epoch := s.awaitRun(home, 0)
	s.awaitCopies()

	before := len(s.runs())
	s.Fails(1, []string{"1 not rehearsed"}, "rehearse", "web", "--yes")
	epoch = s.awaitRun(home, epoch)
	if runs := s.runs()[before:]; len(runs) != 2 || runs[0].node != last {
		t.Fatalf("the rehearsal has started %v", runs)
	}

	s.do("takeover", "web", "--to", older)
	epoch = s.awaitRun(older, epoch)
	s.Fails(1, []string{"runs an older regent", "upgrade that node first"}, "rehearse", "web", "--yes")
	if s.epoch() != epoch {
		t.Errorf("web has moved: %v", s.runs())
	}
}
