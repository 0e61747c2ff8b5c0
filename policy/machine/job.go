package machine

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// For the machine, a job is an app whose instance lives between the runs too. Package job decides about the runs.
// Only a move differs: the node first holds the job, and stops it and its group when the present run has ended.

type (
	// SteerJob tells the instance of a job about a change.
	SteerJob struct {
		Run      InstanceID
		App      policy.App
		Schedule policy.Schedule
		Held     Instant // since when no new run may start; 0: runs may start
		Bar      string  // why no run may mount the job's disks; empty: they are free
		Awaits   string  // what else the runs wait for; empty: nothing
		Stop     string  // why a StopApp follows
		Kill     bool    // the run has had its time to stop
	}

	// JobIdle answers a SteerJob with Held, as soon as no run is under way.
	JobIdle struct {
		Run  InstanceID
		Held Instant
	}
)

func (SteerJob) action() {}

// jobRun is what the instance of a job was told last. It is empty for other apps.
type jobRun struct {
	schedule    policy.Schedule
	held        Instant
	idle        bool
	bar, awaits string
	stop        string
	stopped     Instant // when the node has ordered the stop
	kill        bool
}

func (in JobIdle) apply(m *Machine) {
	if a := m.touchRun(in.Run); a != nil && a.run.job.held == in.Held {
		a.run.job.idle = true
	}
}

func (a *app) schedule() policy.Schedule {
	if a.Spec == nil {
		return policy.Schedule{}
	}
	return a.Spec.Schedule
}

// steer passes an edited schedule on, and holds the job while the node has a reason to stop it.
func (j *jobRun) steer(m *Machine, a *app, hold bool) {
	switch {
	case j.schedule.IsSet() != a.schedule().IsSet(): // the app was started during the change
		a.run.restart = "it has got or lost its schedule"
	case !j.schedule.IsSet():
	case !j.kill && m.killsJobAt(a) != 0 && m.passed(m.killsJobAt(a)):
		j.kill = true
		j.tell(m, a)
	case j.schedule != a.schedule() || hold != (j.held != 0) || j.bar != m.mountBar(a) || j.awaits != m.whyRunsWait(a):
		j.bar, j.awaits = m.mountBar(a), m.whyRunsWait(a)
		if j.schedule, j.held = a.schedule(), cmp.Or(j.held, m.now); !hold {
			j.held, j.idle = 0, false
		}
		j.tell(m, a)
	}
}

func (j *jobRun) tell(m *Machine, a *app) {
	m.do(SteerJob{Run: a.run.id, App: a.App, Schedule: j.schedule, Held: j.held, Bar: j.bar, Awaits: j.awaits, Stop: j.stop, Kill: j.kill})
}

// announceStop gives the instance of a job the reason for the result of its run.
func (j *jobRun) announceStop(m *Machine, a *app, why string) {
	if !j.schedule.IsSet() {
		return
	}
	switch head := m.placer(a); {
	case why == "stopped" && head != a && !m.isStoppedAlone(a):
		why = fmt.Sprintf("%s was stopped", head.App)
	case why == "stopped":
		why = fmt.Sprintf("the job was stopped on %s", m.cfg.Self)
	case j.held != 0 && !j.idle && !j.delaysMove(&m.facts):
		why += ", and the move could wait no longer"
	}
	j.stop, j.stopped = why, m.now
	j.tell(m, a)
	m.markDirty() // the service may have to set a time for the kill
}

// finishMax is how long a move waits for the run of a job that has no timeout.
const finishMax = time.Hour

func (j *jobRun) delaysMove(m *facts) bool {
	limit := cmp.Or(time.Duration(j.schedule.Timeout), finishMax)
	return j.schedule.IsSet() && !j.idle && (j.held == 0 || !m.passed(j.held.Add(limit)))
}

// awaitsJob reports whether the stop of an app waits for a run in its group. It never waits while a member is down,
// because nothing starts that member before the move.
func (m *facts) awaitsJob(a *app) bool {
	members := slices.Concat(m.serviceOf(a), m.groupOrSelf(a))
	hurries := func(b *app) bool { return !b.run.works() || m.urgentStopReason(b) != "" }
	return !slices.ContainsFunc(members, hurries) && slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return b.run.job.delaysMove(m) })
}

// refuseSchedule refuses a specification that turns an app in use into a job or back.
func (m *Machine) refuseSchedule(s *policy.Spec) *Refusal {
	if a := m.appOf[s.App]; a != nil && a.Spec != nil && a.schedule().IsSet() != s.Schedule.IsSet() && m.inUse(a) {
		return m.refuseInUse(a, "can't get or lose a schedule")
	}
	return nil
}
