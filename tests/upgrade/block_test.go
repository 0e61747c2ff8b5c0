//go:build linux

package upgrade

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestReleaseObeysTheBlockOfAFailedCleanup(t *testing.T) {
	t.Parallel()
	const older, newer = "node1@lxw", "node2@lxw"
	s := newSite(t, rig.Release(t, rig.Releases[1].Commit), 1, 1)
	s.boot(older)
	epoch := s.awaitRun(older, 0)
	s.upgrade()
	keys := "web: {cleanup: {command: [test, -e, clean], on_failure: block}, stop: {timeout: 300ms}, eligible: {exec: [\"true\"], timeout: 1m}, "
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), "web: {", keys, 1))
	s.boot(newer)
	epoch = s.awaitRun(newer, epoch)

	s.Fails(1, []string{"starts nowhere"}, "permit", "web", "false", "--on", newer, "--timeout", "1h")
	wait.For(t, "the older node leaves the app alone", func() bool {
		d, err := s.Status()
		return err == nil && len(d.Apps) > 0 && d.Apps[0].Candidates[1].Standing == status.StandingNewer
	})
	if runs := s.runs(); runs[len(runs)-1].epoch != epoch {
		t.Errorf("web has started again: %v", runs)
	}
	s.Write("clean", "")
	s.do("reset", "web", "--on", newer)
	s.awaitRun(older, epoch)
}
