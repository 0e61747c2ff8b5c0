//go:build linux

package upgrade

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// The voter runs no app, so that the other two can restart.
const onlyVoter, second, best = "node1@lxw", "node2@lxw", "node3@lxw"

// dataSite has an app with the key data.
type dataSite struct {
	*site
	isShared bool
}

// newDataSite runs web on the best node, with the program of a release. The second node does not run yet. web also gets these keys.
func newDataSite(t *testing.T, r rig.Released, isShared bool, keys string) dataSite {
	s := dataSite{newSite(t, rig.Release(t, r.Commit), 1, 2), isShared}
	rig.Check(t, os.MkdirAll(s.dir(best)+"/rows", 0o755))
	for _, n := range s.names {
		s.Write(n+".yaml", strings.NewReplacer("web: {", "web: {data: '"+s.dir(n)+"', "+keys, ", "+onlyVoter+"]}", "]}").Replace(s.Read("cluster.yaml")))
	}
	s.start(onlyVoter)
	s.start(best)
	s.awaitRun(best, 0)
	return s
}

// newMixedDataSite leaves web on the best node. Only the second node has the present program.
func newMixedDataSite(t *testing.T, isShared bool, keys string) dataSite {
	t.Parallel()
	s := newDataSite(t, oldestMate, isShared, keys)
	s.upgrade()
	s.start(second)
	return s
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

// The owner comes back last, so only the record and the stamps of the release keep the app from the other node.
func TestStampsOutlastAnUpgrade(t *testing.T) {
	forEachReleaseSince(t, "0.4.0", func(t *testing.T, r rig.Released) {
		s := newDataSite(t, r, false, "")
		wait.For(t, "the store has the stamp", func() bool { return s.records()["data.web"] != "" })
		s.halt()

		before := s.epoch()
		s.upgrade()
		s.start(onlyVoter)
		s.start(second)
		s.awaitStanding(second, status.StandingNoData)
		s.start(best)
		s.continues(best, before)
		s.wantNoRunOn(second)
	})
}

// The old owner does not come back, and the operator copies the data of the stopped app.
// A stamp of 0.4.0 does not say that it is the last one, so that copy counts only if the standby has seen the app free before.
func TestAppStartsOnACopyOfOldData(t *testing.T) {
	forEachReleaseSince(t, "0.4.0", func(t *testing.T, r rig.Released) {
		s := newDataSite(t, r, false, "")
		s.do("stop", "web")
		s.halt()

		before := s.epoch()
		s.upgrade()
		s.start(onlyVoter)
		s.start(second)
		s.nodes[second].Says("node_up")
		s.Run("start", "web", "--timeout", "1s") // it fails, because no node has the data
		s.awaitStanding(second, status.StandingNoData)
		time.Sleep(50 * time.Millisecond) // the clock of the file system may lag by a tick
		s.copy(best, second)
		s.continues(second, before)
	})
}

func (s dataSite) wantNoRunOn(n string) {
	s.T.Helper()
	if slices.ContainsFunc(s.runs(), func(r run) bool { return r.node == n }) {
		promise.Broken(s.T, "the app has run on %s, which lacks its data: %v", n, s.runs())
	}
}

func TestAnUpgradeLeavesAnAppWithItsData(t *testing.T) {
	s := newMixedDataSite(t, false, "")
	s.awaitStanding(second, status.StandingNoData) // by the record of the release
	s.copy(best, second)
	s.awaitStanding(second, status.StandingIncomplete)
	before := s.epoch()
	s.halt(best)
	s.start(best)
	s.awaitRun(best, before)
	s.wantNoRunOn(second)
}

func TestAPlannedMoveWorksBesideTheOldestMate(t *testing.T) {
	s := newMixedDataSite(t, false, "")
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
}

func TestSharedDataMovesBesideTheOldestMate(t *testing.T) {
	s := newMixedDataSite(t, true, "")
	s.awaitStanding(second, status.StandingPriority)
	s.do("drain", best)
	before := s.awaitRun(second, 0)
	s.do("undrain", best)
	s.awaitRun(best, before)
}
