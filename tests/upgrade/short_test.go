//go:build linux

package upgrade

import (
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// Two new voters have a short lease, which the file of the third one lacks. The long lease must hold until that one has it too.
func TestShortLeaseBesideTheOldestMate(t *testing.T) {
	t.Parallel()
	const older, owner = "node2@lxw", "node3@lxw"
	s := newSite(t, rig.Release(t, oldestMate.Commit), 3, 0)
	awaitStatus := func(want string, times int, flags ...string) {
		wait.Seeing(t, "the status has "+want, func() (string, bool) {
			r := s.Run(append([]string{"status"}, flags...)...)
			return r.Out + r.ErrOut, strings.Count(strings.ReplaceAll(r.Out, `": `, `":`), want) == times
		})
	}
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), rig.LongLease, "", 1))
	s.boot(older)
	s.upgrade()
	s.Write("short.yaml", "lease: 2500ms\n")
	bootShort := func(names ...string) {
		s.flags = []string{"--config", "short.yaml"}
		s.boot(names...)
	}
	bootShort("node1@lxw", owner)
	epoch := s.awaitRun(owner, 0)
	awaitStatus("node3@lxw is 3s, not 2.5s: ", 1)
	s.awaitCopies()

	s.nodes[owner].Kill()
	epoch = s.awaitRun(older, epoch) // it also looks for two copies
	bootShort(owner)
	s.awaitRun(owner, epoch)
	s.awaitCopies()
	s.halt(older)
	bootShort(older)
	awaitStatus(`"lease_ms":2500`, 3, "--json")
	s.runs()
}
