//go:build linux

package upgrade

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

func TestResultsOfJobsOutlastAnUpgrade(t *testing.T) {
	forEachReleaseSince(t, "0.3.0", func(t *testing.T, r rig.Released) {
		s := newSite(t, rig.Release(t, r.Commit), 1, 0)
		s.Configure("cluster.yaml", "distributed: [{app: web, nodes: [node1@lxw]}]\napps: {web: {schedule: '0 0 29 2 *', command: [lone, 'true']}}", s.names...)
		runs := func(n int) []job.Result {
			s.boot()
			defer s.halt()
			ask := func() (status.Document, error) { return s.Status() }
			rig.AwaitStatus(t, "the job has an owner", ask, rig.IsReady(1, "web"))
			s.do("trigger", "web")
			return rig.AwaitStatus(t, "the run has ended", ask, func(d status.Document) bool {
				j := d.Apps[0].Job
				return j != nil && len(j.Results) >= n
			}).Apps[0].Job.Results
		}
		before := runs(1)
		s.upgrade()
		if after := runs(2); !reflect.DeepEqual(after[:1], before) {
			promise.Broken(t, "the results were %+v, and are %+v", before, after)
		}
	})
}

// The file stays. Only the nodes of rig.Mates are upgraded one after the other.
func TestJobFollowsItsAppAfterAnUpgrade(t *testing.T) {
	forEachReleaseSince(t, "0.3.0", func(t *testing.T, r rig.Released) {
		const standby, best = "node1@lxw", "node2@lxw"
		s := newSite(t, rig.Release(t, r.Commit), 1, 1)
		s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), "apps:\n", "apps:\n  dump: {schedule: '0 0 29 2 *', command: [lone, 'true'], with: [web]}\n", 1))
		runs := 0
		triggerOn := func(node string) {
			t.Helper()
			ask := func() (status.Document, error) { return s.Status() }
			rig.AwaitStatus(t, "the job is on "+node, ask, func(d status.Document) bool {
				a := d.FindApp("dump")
				return a != nil && a.State == status.AppRunning && string(a.Node) == node && len(a.Job.Results) == runs && len(d.Files) == 0
			})
			s.do("trigger", "dump")
			runs++
			rig.AwaitStatus(t, "the run has ended", ask, func(d status.Document) bool { return len(d.FindApp("dump").Job.Results) == runs })
		}
		s.boot()
		s.awaitRun(best, 0)
		triggerOn(best)
		upgraded := s.names
		if slices.Contains(rig.Mates, r) {
			upgraded = []string{best}
		}
		s.halt(upgraded...)
		s.upgrade()
		s.boot(upgraded...)
		triggerOn(best)
		s.do("takeover", "web", "--to", standby)
		triggerOn(standby)
		s.do("stop", "dump")
		s.halt()
		s.boot()
		s.do("start", "web")
		s.do("start", "dump")
		s.do("stop", "web") // the takeover may still hold it
		s.do("start", "web")
		triggerOn(best)
		before := s.awaitRun(best, 0)
		s.do("stop", "dump")
		s.do("start", "dump")
		if triggerOn(best); s.epoch() != before {
			t.Errorf("the stop of the job has restarted its app: %v", s.runs())
		}
	})
}
