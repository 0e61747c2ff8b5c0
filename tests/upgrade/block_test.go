//go:build linux

package upgrade

import (
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

func TestBlockOfAFailedCleanupOutlastsAnUpgrade(t *testing.T) {
	forEachReleaseSince(t, "0.2.0", func(t *testing.T, r rig.Released) {
		const standby, unclean = "node1@lxw", "node2@lxw"
		s := newSite(t, rig.Release(t, r.Commit), 1, 1)
		keys := "web: {cleanup: {command: [test, -e, clean], on_failure: block}, stop: {timeout: 300ms}, "
		s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), "web: {", keys, 1))
		s.boot(standby)
		s.Write("clean", "")
		s.boot(unclean)
		epoch := s.awaitRun(unclean, 0)
		s.Remove("clean")
		s.Fails(1, []string{"starts nowhere"}, "permit", "web", "false", "--on", unclean, "--persist", "--timeout", "1h")
		wait.For(t, "the record has the block", func() bool { return strings.Contains(s.records()["app.web"], `"blocks":true`) })
		for _, n := range s.nodes {
			n.Kill()
		}

		s.upgrade()
		s.boot()
		wait.Seeing(t, "the app is blocked", func() (string, bool) {
			out := s.Run("status", "--json").Out
			return out, strings.Contains(out, `"blocked"`)
		})
		if s.epoch() != epoch {
			promise.Broken(t, "web has started again: %v", s.runs())
		}
		s.Write("clean", "")
		s.do("reset", "web", "--on", unclean)
		s.continues(standby, epoch)
	})
}
