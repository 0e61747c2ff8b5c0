package project

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ContainerEnd has the facts about a container of the running app that has no process any longer.
type ContainerEnd struct {
	OutOfMemory bool
	Signalled   bool // see compose.Daemon.WasSignalled
	Exited      bool // Docker has seen the end too
	Code        int
	Ran         time.Duration
	MayFinish   bool // see Purpose
	AfterThaw   bool // its session may have timed out in a freeze
	AddedInit   bool // see compose.Model.AddsInit
}

// IsOwn reports whether nobody has ended the container's program.
func (e ContainerEnd) IsOwn() bool {
	const killed, terminated = 128 + 9, 128 + 15
	return e.Exited && !e.Signalled && !e.OutOfMemory && e.Code != killed && e.Code != terminated
}

// Failure returns nil if the container has finished its work, so that the app goes on without it.
func (e ContainerEnd) Failure() error {
	switch {
	case e.OutOfMemory:
		return errors.New("has run out of memory")
	case e.Signalled:
		return errors.New("was stopped through Docker")
	case !e.Exited:
		return errors.New("has no process")
	case e.Code != 0 && e.AddedInit && e.Ran < time.Second:
		return fmt.Errorf("has ended with the exit code %d. If its program must be process 1, give the service init: false", e.Code)
	case e.Code != 0 || !e.MayFinish:
		return fmt.Errorf("has ended with the exit code %d", e.Code)
	case e.AfterThaw:
		return errors.New("has ended soon after a freeze")
	}
	return nil
}

// IsClean reports whether the container has exited with 0 by itself.
func (e ContainerEnd) IsClean() bool {
	return e.Exited && e.Code == 0 && !e.Signalled && !e.OutOfMemory
}

// RestartRule is what the files say about the restarts of a service.
type RestartRule struct {
	Always, OnFailure bool
	Never             bool // the files say so explicitly
	Attempts          int  // 0: any number
}

// CrashLimit is the app's key "restart".
type CrashLimit struct {
	Max             int
	Within, Backoff time.Duration
}

// Remedy is what follows the failure of a container.
type Remedy int

const (
	RestartApp   Remedy = iota // the node counts one crash, and restarts the whole project
	RestartAlone               // the other services keep running
	GiveUp                     // the app is in a crash loop
)

// Crashes are the failures of one container. As for an app, their clock stands still while the container does not run.
type Crashes struct {
	clock    time.Duration
	recent   []time.Duration // on that clock
	Restarts int
	InRow    int  // failures since the last steady run
	waited   bool // at the last failure
}

// A pause doubles this often. It stays short for a service that waits, so that it comes up soon after its database.
const doublingsMax, doublingsWhileWaiting = 6, 4

// Count notes a failure, and returns the remedy with the pause before it. A service that waits for another one may exceed
// the limit, and so may the run that began during that wait.
func (c *Crashes) Count(e ContainerEnd, rule RestartRule, limit CrashLimit, waits bool) (Remedy, time.Duration) {
	failed := e.Code != 0 || e.Signalled || e.OutOfMemory
	if e.AfterThaw && e.Exited && !failed { // this is no crash, and happens once for each freeze
		return RestartAlone, 0
	}
	allowed := rule.Always || rule.OnFailure && failed && (rule.Attempts == 0 || c.Restarts < rule.Attempts)
	if !allowed || !e.Exited || limit.Max == 0 {
		return RestartApp, 0
	}
	if c.clock += e.Ran; e.Ran >= limit.Within {
		c.InRow = 0
	}
	c.recent = slices.DeleteFunc(c.recent, func(at time.Duration) bool { return c.clock-at > limit.Within })
	if len(c.recent) >= limit.Max && !waits && !c.waited {
		return GiveUp, 0
	}
	doublings := min(c.InRow, doublingsMax)
	if waits {
		doublings = min(doublings, doublingsWhileWaiting)
	}
	c.recent, c.Restarts, c.InRow, c.waited = append(c.recent, c.clock), c.Restarts+1, c.InRow+1, waits
	return RestartAlone, limit.Backoff << doublings
}

// Sibling has the facts about another container, from the view of one that has just failed.
type Sibling struct {
	Age       time.Duration // since its last start; 0 while it stops, or waits for its restart
	Needed    bool          // the failed service depends on it
	Dependent bool          // it depends on the failed service
	Settled   bool          // it has not started, has finished, or is healthy
	Unsteady  bool          // it fails again and again itself
	Sufficed  bool          // since its start, the failed service has started and has run steadily
}

// How long a service may wait for another one by restarting, unless the app has a start_timeout.
const WaitForNeeded, WaitForOther = 5 * time.Minute, time.Minute

// MayBeAwaited reports whether the sibling may still be starting, and may so be the cause of the failure.
func (s Sibling) MayBeAwaited(startTimeout time.Duration) bool {
	limit := WaitForOther
	if startTimeout > 0 {
		limit = startTimeout
	} else if s.Needed {
		limit = WaitForNeeded
	}
	return s.Age < limit && !s.Dependent && !s.Settled && !s.Unsteady && !s.Sufficed
}

// Illness has the facts about a container that fails its healthcheck.
type Illness struct {
	OwnReady, OwnHealth bool // the app has these checks
	Passed              bool // the healthcheck has passed in this instance
	Recovers            bool // it, or a service that it needs, has restarted, and still has the time of a start
	Relapse             bool // its healthcheck has ended the instance before this one
	Lasted              time.Duration
}

// RelapseMax is how long a service may stay unhealthy after it has caused a restart of the project. Other starts have their whole time,
// because a database may need it for a recovery.
const RelapseMax = 30 * time.Second

// EndsApp reports whether the app counts as hung.
func (i Illness) EndsApp() bool {
	return !i.OwnHealth && !i.Recovers && (i.Passed || !i.OwnReady && i.Relapse && i.Lasted > RelapseMax)
}
