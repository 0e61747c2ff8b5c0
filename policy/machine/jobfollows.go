package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// How does a job follow its app? The specification lists a job with the key "with" among the members of a group, after all
// other apps. Those other apps are the job's service, and only they form the group. If all members are jobs, the first is the service.
//
// The job is its own head: it has its own failures, checks, permission and stop. But only the owner of the service claims it,
// and it runs only while the whole service works. The service knows one thing of its jobs: it lets them stop first, for a
// limited time. Each job has its own claim, so no rule in this file is needed to keep two runs apart.

// split divides the apps that "with" joins to this app.
func (m *facts) split(a *app) (service, jobs []*app) {
	all := m.joined(a)
	n := slices.IndexFunc(all, func(b *app) bool { return b.Spec.Schedule.IsSet() })
	if n < 0 {
		return all, nil
	}
	n = max(n, 1)
	return all[:n:n], all[n:]
}

// serviceOf returns the apps that a job follows, in start order. For all other apps it returns nil.
func (m *facts) serviceOf(a *app) []*app {
	if !a.schedule().IsSet() {
		return nil
	}
	if service, jobs := m.split(a); slices.Contains(jobs, a) {
		return service
	}
	return nil
}

// jobsOf returns the jobs that follow the app's group.
func (m *facts) jobsOf(a *app) []*app {
	if service, jobs := m.split(a); slices.Contains(service, a) {
		return jobs
	}
	return nil
}

// placer returns the app whose place is also that of this app.
func (m *facts) placer(a *app) *app {
	if service := m.serviceOf(a); service != nil {
		return service[0]
	}
	return m.head(a)
}

// isListedAsFollower reports whether the specification puts a job after another app.
func (a *app) isListedAsFollower() bool {
	return a.schedule().IsSet() && len(a.Spec.Together) > 0 && a.Spec.Together[0] != a.App
}

// isStoppedAlone reports whether a job has a stop of its own. A stop of its service gives both the same order.
func (m *facts) isStoppedAlone(job *app) bool {
	own := orderAbout(m, policy.KeyRun, job.App)
	return own.Is(policy.OrderStop) && !slices.ContainsFunc(m.serviceOf(job), func(b *app) bool {
		o := orderAbout(m, policy.KeyRun, b.App)
		return o.Is(policy.OrderStop) && o.ID == own.ID
	})
}

// orderScope returns the apps that get an order about this app. A job with a stop of its own keeps that stop.
func (m *facts) orderScope(a *app, kind policy.KeyKind) []*app {
	jobs := slices.DeleteFunc(slices.Clone(m.jobsOf(a)), func(job *app) bool { return kind == policy.KeyRun && m.isStoppedAlone(job) })
	return slices.Concat(m.groupOrSelf(a), jobs)
}

// followService starts and stops a job with the head of its service.
func (m *Machine) followService(a, head *app) {
	alone := m.isStoppedAlone(a)
	if started := (head.started || head.order == orderStop) && !alone && a.Defined; a.started != started {
		a.started = started
		m.markChanged()
	}
	a.boot, a.order, a.take = bootNone, orderNone, takeNone
	switch stops := alone || head.isStopped(); {
	case stops && a.rec != nil && !a.isStopped() && (m.owns(a) || !m.live(a.rec.Owner) && a.listed(m.cfg.Self) && !m.cfg.Hidden):
		a.order = orderStop
	case !stops && a.started && !m.owns(a) && (a.rec == nil || a.isStopped()) && m.groupStopReason(a) == "":
		a.order = orderStartAgain
	}
}

// commandJob handles the commands that mean something else for a job that follows an app.
func (m *Machine) commandJob(a *app, c *call) (refusal *Refusal, handled bool) {
	service := m.serviceOf(a)
	if service == nil {
		return nil, false
	}
	switch head, alone := service[0], m.isStoppedAlone(a); {
	case c.Verb == VerbTakeover, c.Verb == VerbPause:
		return refuse(RefuseNotRunning, "%s is a job that follows %s, and moves only with it. Give the command to %[2]s", a.App, head.App), true
	case c.Cluster || c.Verb != VerbStart && c.Verb != VerbStop:
		return nil, false
	case c.Verb == VerbStop && !c.All && !m.owns(a):
		return refuse(RefuseNotRunning, "%s is a job that follows %s, so it stands by wherever %[2]s does. To stop it on all nodes, run: regent stop %[1]s", a.App, head.App), true
	case c.Verb == VerbStart && c.By == "" && !alone: // a program or a boot option may name only the job
		c.App, c.Type = head.App, ""
		c.KeepStops = true
		if refusal = m.begin(c); refusal != nil && refusal.Kind == RefuseAlreadyStarted {
			c.wasStandby, refusal = true, nil
		}
		return refusal, true
	case c.Verb == VerbStart && c.By == "" && (c.AtBoot || m.runOrder(a).By != ""):
		return refuseStopped(a, m.runOrder(a)), true
	}
	c.app, c.Cluster = a, true
	return m.commandOrder(c), true
}

// jobStartResult reports whether a job that follows an app waits for its times, or waiting longer is pointless.
func (m *facts) jobStartResult(a, head *app) (bool, *Refusal) {
	switch owner := m.liveOwner(head); {
	case m.isRunning(a) && !a.isStopped() && !a.startedAgain():
		return true, nil
	case head.rec == nil && !m.runOrder(head).Is(policy.OrderStart), head.isStopped(), owner == "" && (!m.anyMayRun(head) || m.awaitsReturn(head) || m.mayWaitForEver(head)):
		return true, refuse(RefuseNowhere, "%s is started, and runs as soon as %s runs. See: regent why %[2]s", a.App, head.App)
	case m.outCause(a) != nil:
		return true, refuse(RefuseNowhere, "%s is started, and runs as soon as %s runs. See: regent why %[2]s", a.App, m.outCause(a).App)
	case m.jobIsBarred(a, head):
		return true, refuse(RefuseNowhere, "%s is started, but can't run on %s, which has %s. See: regent why %[1]s", a.App, owner, head.App)
	}
	return false, nil
}

// jobIsBarred reports whether something keeps a job from running on the owner of its service.
func (m *facts) jobIsBarred(a, head *app) bool {
	owner := m.liveOwner(head)
	return owner != "" && (m.heldByRemark(a) || !m.isAble(a, owner, status.StandingUnstarted, status.StandingNoSession, status.StandingUnchecked))
}

// jobsSettleMax is how long a start of a service waits for its jobs, so that the next command finds them.
const jobsSettleMax = 5 * time.Second

func (m *facts) awaitsJobStarts(head *app) bool {
	starts := func(job *app) bool {
		return !m.isStoppedAlone(job) && m.outCause(job) == nil && !m.isRunning(job) && !m.jobIsBarred(job, head)
	}
	return slices.ContainsFunc(m.jobsOf(head), starts) && !m.passed(head.since.Add(jobsSettleMax))
}

// ownsJobs reports whether some node still has a job of the app's group. A job that can't be killed does not count.
func (m *facts) ownsJobs(a *app) bool {
	return slices.ContainsFunc(m.jobsOf(a), func(job *app) bool {
		_, stuck := m.stuckProcess(job)
		return stuck == 0 && job.rec != nil && m.live(job.rec.Owner)
	})
}

// How long a job may take to stop for its service. Then its run is killed.
const (
	jobStopMax     = 30 * time.Second // the service still works
	jobStopMaxDown = 2 * time.Second  // a member has ended, and its cleanup waits
	jobGoneMax     = 5 * time.Second  // after the kill, for the job's cleanup and its result
)

// killsJobAt returns when the run of a job that stops is killed; 0: its service does not wait.
func (m *facts) killsJobAt(job *app) Instant {
	service := m.serviceOf(job)
	switch {
	case service == nil || !job.run.stopping():
	case slices.ContainsFunc(service, func(b *app) bool { return b.run != nil && b.run.goneAt != 0 && job.needsMember(b) }):
		return job.run.job.stopped.Add(jobStopMaxDown)
	case m.missingMember(job) != nil || m.groupStopReason(job) != "":
		return job.run.job.stopped.Add(jobStopMax)
	}
	return 0
}

// awaitsJobStops reports whether a member of a service must let a job stop first, which may use its disk.
func (m *facts) awaitsJobStops(a *app) bool {
	return slices.ContainsFunc(m.jobsOf(a), func(job *app) bool {
		if job.run == nil || job.run.stuckPID != 0 || !job.needsMember(a) && m.groupStopReason(job) == "" {
			return false
		}
		at := m.killsJobAt(job)
		return at == 0 || !m.passed(at.Add(jobGoneMax))
	})
}

// whyRunsWait returns what a job's runs lack now, apart from its disks.
func (m *facts) whyRunsWait(a *app) string {
	if b := m.awaitedApp(a); b != nil {
		return fmt.Sprintf("%s does not run", b.App)
	}
	if m.serviceOf(a) != nil && a.lacksPass() {
		return fmt.Sprintf("%s fails the check eligible: %s", m.cfg.Self, cmp.Or(a.fitness.CheckError(), "it has no result yet"))
	}
	return ""
}
