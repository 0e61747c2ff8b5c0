//go:build linux

package upgrade

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

// The voter runs no app, so that the other two can restart.
const onlyVoter, second, best = "node1@lxw", "node2@lxw", "node3@lxw"

// dataSite has an app with the key data.
type dataSite struct {
	*site
	isShared bool
}

// forEachReleaseWithStamps leaves web on the best node. Only the second node has the present program.
func forEachReleaseWithStamps(t *testing.T, isShared bool, test func(dataSite)) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		if slices.Index(rig.Releases, r) < 4 {
			t.Skip("it has no stamps")
		}
		s := dataSite{newSite(t, rig.Release(t, r.Commit), 1, 2), isShared}
		rig.Check(t, os.MkdirAll(s.dir(best)+"/rows", 0o755))
		for _, n := range s.names {
			s.Write(n+".yaml", strings.NewReplacer("web: {", "web: {data: '"+s.dir(n)+"', ", ", "+onlyVoter+"]}", "]}").Replace(s.Read("cluster.yaml")))
		}
		s.start(onlyVoter)
		s.start(best)
		s.awaitRun(best, 0)
		s.upgrade()
		s.start(second)
		test(s)
	})
}

func (s dataSite) dir(n string) string {
	if s.isShared {
		return s.File("share")
	}
	return s.File(n + ".files")
}

func (s dataSite) start(n string) {
	s.nodes[n] = s.Begin("node", "--sname", n, "--config", n+".yaml", "--data", s.File(n), "--start", "web")
}

// copy keeps the date of the stamp, as rsync does.
func (s dataSite) copy(from, to string) {
	const stamp = "/.regent-stamp-web"
	info, err := os.Stat(s.dir(from) + stamp)
	rig.Check(s.T, err)
	rig.Check(s.T, os.RemoveAll(s.dir(to)))
	rig.Check(s.T, os.CopyFS(s.dir(to), os.DirFS(s.dir(from))))
	rig.Check(s.T, os.Chtimes(s.dir(to)+stamp, info.ModTime(), info.ModTime()))
}

// awaitStanding may ask a node of either version.
func (s dataSite) awaitStanding(n node.Name, want status.Standing) {
	s.T.Helper()
	ask := func() (status.Document, error) { return s.Status() }
	rig.AwaitStatus(s.T, string(n)+" has the standing "+string(want), ask, func(d status.Document) bool {
		if len(d.Apps) == 0 {
			return false
		}
		c := d.Apps[0].Candidate(n)
		return c.Standing == want || c.Incomplete && want == status.StandingIncomplete
	})
}

func TestAnUpgradeLeavesAnAppWithItsData(t *testing.T) {
	forEachReleaseWithStamps(t, false, func(s dataSite) {
		s.awaitStanding(second, status.StandingNoData) // by the record of the release
		s.copy(best, second)
		s.awaitStanding(second, status.StandingIncomplete)
		before := s.epoch()
		s.halt(best)
		s.start(best)
		s.awaitRun(best, before)
		if slices.ContainsFunc(s.runs(), func(r run) bool { return r.node == second }) {
			promise.Broken(s.T, "the app has run on an incomplete copy: %v", s.runs())
		}
	})
}

func TestAPlannedMoveWorksBesideARelease(t *testing.T) {
	forEachReleaseWithStamps(t, false, func(s dataSite) {
		for _, move := range [][2]string{{best, second}, {second, best}} {
			from, to, before := move[0], move[1], s.epoch()
			s.awaitStanding(node.Name(to), status.StandingNoData)
			s.do("stop", "web")
			s.do("drain", from) // afterwards, even a slow standby knows of the stop
			s.copy(from, to)
			s.Run("start", "web") // it fails if the standby has not looked at its first copy yet
			s.awaitRun(to, before)
			s.do("undrain", from)
		}
	})
}

func TestSharedDataMovesBesideARelease(t *testing.T) {
	forEachReleaseWithStamps(t, true, func(s dataSite) {
		s.awaitStanding(second, status.StandingPriority)
		s.do("drain", best)
		before := s.awaitRun(second, 0)
		s.do("undrain", best)
		s.awaitRun(best, before)
	})
}
