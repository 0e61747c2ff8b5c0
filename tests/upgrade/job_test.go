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
	"github.com/regent/regent/tests/kit/wait"
)

func knowsJobs(r rig.Released) bool { return slices.Index(rig.Releases, r) >= 3 }

func TestResultsOfJobsOutlastAnUpgrade(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		if !knowsJobs(r) {
			t.Skip("it has no jobs")
		}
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

// The older node is the first in the list, and its file has the job as an ordinary app that starts at boot.
func TestReleaseNeverRunsAJobAsAnOrdinaryApp(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		if r == first {
			t.Skip("its nodes can't talk to later ones")
		} else if knowsJobs(r) {
			t.Skip("it knows jobs")
		}
		const newer, older = "node1@lxw", "node2@lxw"
		s := newSite(t, rig.Regent(t), 1, 1)
		bootOlder := func() {
			s.Program = rig.Release(t, r.Commit)
			s.boot(older)
			s.upgrade()
		}
		s.boot(newer)
		bootOlder()
		s.awaitRun(older, 0)
		s.do("stop", "web")
		before := s.Read("web")
		s.Write("job.yaml", strings.Replace(s.Read("cluster.yaml"), "web: {", "web: {schedule: '0 0 29 2 *', ", 1))
		wait.Seeing(t, "the schedule is refused", func() (string, bool) {
			out := s.Run("config", "apply", "job.yaml", "--on", newer).ErrOut
			return out, strings.Contains(out, older+" runs an older regent")
		})

		s.halt(older)
		s.do("config", "apply", "job.yaml")
		s.do("start", "web")
		bootOlder()
		s.do("permit", "web", "false", "--on", newer)
		rig.AwaitStatus(t, "the older node leaves the job alone", func() (status.Document, error) { return s.Status() }, func(d status.Document) bool {
			return len(d.Apps) > 0 && d.Apps[0].Candidates[0].Standing == status.StandingNewer
		})
		if s.halt(); s.Read("web") != before {
			t.Errorf("the job has run: %v", s.runs())
		}
	})
}

// The nodes are upgraded one after the other, and the file stays.
func TestJobFollowsItsAppAfterAnUpgrade(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		if !knowsJobs(r) {
			t.Skip("it has no jobs")
		}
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
		s.halt(best)
		s.upgrade()
		s.boot(best)
		triggerOn(best)
		s.do("takeover", "web", "--to", standby)
		triggerOn(standby)
		s.do("stop", "dump") // by the rule of 0.3.0, that stops both
		s.halt()
		s.boot()
		s.do("start", "web")
		if r.Name != "0.3.0" {
			s.do("start", "dump")
			s.do("stop", "web") // the takeover may still hold it
			s.do("start", "web")
		}
		triggerOn(best)
		before := s.awaitRun(best, 0)
		s.do("stop", "dump")
		s.do("start", "dump")
		if triggerOn(best); s.epoch() != before {
			t.Errorf("the stop of the job has restarted its app: %v", s.runs())
		}
	})
}
