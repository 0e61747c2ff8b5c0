package compose

// The rules of a project, as functions from facts to a step. This file has no I/O and no clock, and uses no other file.

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// oldContainer has the facts about a container that exists before the app makes its own.
type oldContainer struct {
	own      bool // this app has made it
	byRegent bool // any app has
	oneOff   bool // "compose run" has
	running  bool

	misnamed   bool // see Model.Misnamed
	superseded bool // it is misnamed, but the project has containers with the right name too
	sharesName bool // see Model.sharesName
	belongs    bool // see Model.Has
	replaced   bool // see Model.Makes

	loss          string // data or settings that its replacement would lack
	hasOtherFiles bool   // see Model.hasOtherFiles
}

// obstacle is a reason why the app must not take over from an old container.
type obstacle int

const (
	noObstacle      obstacle = iota
	otherName                // the app would get other volumes
	nameIsTaken              // two projects would share containers and volumes
	inactiveService          // a service would be missing
	wouldLose                // see oldContainer.loss
	otherFiles               // the app would get other settings
)

func (c oldContainer) obstacle() obstacle {
	switch {
	case c.own, c.oneOff:
		return noObstacle
	case c.misnamed && (c.running || !c.superseded):
		return otherName
	case !c.sharesName:
		return noObstacle
	case !c.belongs, c.byRegent && c.running:
		return nameIsTaken
	case !c.replaced && c.running:
		return inactiveService
	case c.replaced && c.loss != "":
		return wouldLose
	case c.replaced && c.hasOtherFiles:
		return otherFiles
	}
	return noObstacle
}

// tolerated has the facts about a container of a project that runs without regent. Docker lets the other services go on
// whatever happens to one, but the app would not.
type tolerated struct {
	rule   restartRule
	exited bool
	code   int
	ran    time.Duration
}

// hasFailed reports whether the service has probably failed at its start, and will again. Codes from 128 on stand for a signal.
func (t tolerated) hasFailed() bool {
	return t.exited && !t.rule.always && t.code > 0 && t.code < 128 && t.ran < time.Minute
}

// purpose has the facts that tell a server from a task, such as a migration. A task often uses the image of a server.
type purpose struct {
	awaited  bool // another service waits for its completion
	needed   bool // another service depends on it
	onHost   bool // it is in the machine's network, so the files publish none of its ports. An explicit restart: "no" marks a task
	declared bool // the files give it ports, a healthcheck, or a restart after each exit

	imageChecks  bool // it runs the default program of an image that has a healthcheck
	imageExposes bool // it runs the default program of an image that exposes ports

	borrowsCheck bool // only its image has a healthcheck, which is meant for another program

	passed  bool // its healthcheck has passed
	listens bool // it has listened on a port for which servesOn is true
}

// socket has the facts about a port that a container has opened for clients from outside.
type socket struct {
	port    uint16
	udp     bool
	exposed bool // by the image
}

// servesOn reports whether an open port makes the service a server. A task may have one for a debugger,
// and the socket of a UDP client looks like that of a server.
func (p purpose) servesOn(s socket) bool {
	const clientPortMin = 1024
	return s.exposed || (p.needed || p.onHost) && (!s.udp || s.port < clientPortMin)
}

// mayFinish reports whether the exit code 0 means that the service has done its work.
func (p purpose) mayFinish(ran time.Duration) bool {
	serves := p.declared || p.imageChecks || p.passed || p.listens || p.imageExposes && (p.needed || ran > time.Minute)
	return p.awaited || !serves
}

// rerunsAfterThaw is false for a service that the files mark as a task, because a task must not run twice.
func (p purpose) rerunsAfterThaw(rule restartRule) bool { return !p.awaited && !rule.never }

// containerEnd has the facts about a container of the running app that has no process any longer.
type containerEnd struct {
	outOfMemory bool
	signalled   bool // see Daemon.WasSignalled
	exited      bool // Docker has seen the end too
	code        int
	ran         time.Duration
	mayFinish   bool // see purpose
	afterThaw   bool // its session may have timed out in a freeze
	addedInit   bool // see Model.AddsInit
}

// failure returns nil if the container has finished its work, so that the app goes on without it.
func (e containerEnd) failure() error {
	switch {
	case e.outOfMemory:
		return errors.New("has run out of memory")
	case e.signalled:
		return errors.New("was stopped through Docker")
	case !e.exited:
		return errors.New("has no process")
	case e.code != 0 && e.addedInit && e.ran < time.Second:
		return fmt.Errorf("has ended with the exit code %d. If its program must be process 1, give the service init: false", e.code)
	case e.code != 0 || !e.mayFinish:
		return fmt.Errorf("has ended with the exit code %d", e.code)
	case e.afterThaw:
		return errors.New("has ended soon after a freeze")
	}
	return nil
}

// isClean reports whether the container has exited with 0 by itself.
func (e containerEnd) isClean() bool {
	return e.exited && e.code == 0 && !e.signalled && !e.outOfMemory
}

// restartRule is what the files say about the restarts of a service.
type restartRule struct {
	always, onFailure bool
	never             bool // the files say so explicitly
	attempts          int  // 0: any number
}

// crashLimit is the app's key "restart".
type crashLimit struct {
	max             int
	within, backoff time.Duration
}

// remedy is what follows the failure of a container.
type remedy int

const (
	restartApp   remedy = iota // the node counts one crash, and restarts the whole project
	restartAlone               // the other services keep running
	giveUp                     // the app is in a crash loop
)

// crashes are the failures of one container. As for an app, their clock stands still while the container does not run.
type crashes struct {
	clock    time.Duration
	recent   []time.Duration // on that clock
	restarts int
	inRow    int  // failures since the last steady run
	waited   bool // at the last failure
}

// A pause doubles this often. It stays short for a service that waits, so that it comes up soon after its database.
const doublingsMax, doublingsWhileWaiting = 6, 4

// count notes a failure, and returns the remedy with the pause before it. A service that waits for another one may exceed
// the limit, and so may the run that began during that wait.
func (c *crashes) count(e containerEnd, rule restartRule, limit crashLimit, waits bool) (remedy, time.Duration) {
	failed := e.code != 0 || e.signalled || e.outOfMemory
	if e.afterThaw && e.exited && !failed { // this is no crash, and happens once for each freeze
		return restartAlone, 0
	}
	allowed := rule.always || rule.onFailure && failed && (rule.attempts == 0 || c.restarts < rule.attempts)
	if !allowed || !e.exited || limit.max == 0 {
		return restartApp, 0
	}
	if c.clock += e.ran; e.ran >= limit.within {
		c.inRow = 0
	}
	c.recent = slices.DeleteFunc(c.recent, func(at time.Duration) bool { return c.clock-at > limit.within })
	if len(c.recent) >= limit.max && !waits && !c.waited {
		return giveUp, 0
	}
	doublings := min(c.inRow, doublingsMax)
	if waits {
		doublings = min(doublings, doublingsWhileWaiting)
	}
	c.recent, c.restarts, c.inRow, c.waited = append(c.recent, c.clock), c.restarts+1, c.inRow+1, waits
	return restartAlone, limit.backoff << doublings
}

// sibling has the facts about another container, from the view of one that has just failed.
type sibling struct {
	age       time.Duration // since its last start; 0 while it stops, or waits for its restart
	needed    bool          // the failed service depends on it
	dependent bool          // it depends on the failed service
	settled   bool          // it has not started, has finished, or is healthy
	unsteady  bool          // it fails again and again itself
	sufficed  bool          // since its start, the failed service has started and has run steadily
}

// How long a service may wait for another one by restarting, unless the app has a start_timeout.
const waitForNeeded, waitForOther = 5 * time.Minute, time.Minute

// mayBeAwaited reports whether the sibling may still be starting, and may so be the cause of the failure.
func (s sibling) mayBeAwaited(startTimeout time.Duration) bool {
	limit := waitForOther
	if startTimeout > 0 {
		limit = startTimeout
	} else if s.needed {
		limit = waitForNeeded
	}
	return s.age < limit && !s.dependent && !s.settled && !s.unsteady && !s.sufficed
}

// illness has the facts about a container that fails its healthcheck.
type illness struct {
	ownReady, ownHealth bool // the app has these checks
	passed              bool // the healthcheck has passed in this instance
	recovers            bool // it, or a service that it needs, has restarted, and still has the time of a start
	relapse             bool // its healthcheck has ended the instance before this one
	lasted              time.Duration
}

// relapseMax is how long a service may stay unhealthy after it has caused a restart of the project. Other starts have their whole time,
// because a database may need it for a recovery.
const relapseMax = 30 * time.Second

// endsApp reports whether the app counts as hung.
func (i illness) endsApp() bool {
	return !i.ownHealth && !i.recovers && (i.passed || !i.ownReady && i.relapse && i.lasted > relapseMax)
}

// The exit codes of a stand-in.
const (
	exitFailed = 1
	exitGrace  = 250
	exitLoop   = 251
	exitIll    = 252
)

var errGrace = errors.New("a container has not stopped within its stop_grace_period")

// outcome says how the work of a stand-in has ended.
type outcome struct {
	failed    bool // the project has ended before any SIGTERM
	looped    bool // the cause was a service that has exceeded the limit on crashes
	ill       bool // the cause was a healthcheck
	killed    bool // a container has not stopped by itself
	signalled bool // SIGTERM has come, perhaps only while the containers of a failed project stopped
}

func (o outcome) exitCode() int {
	switch {
	case o.killed && o.signalled:
		return exitGrace
	case o.failed && o.looped:
		return exitLoop
	case o.failed && o.ill:
		return exitIll
	case o.failed:
		return exitFailed
	}
	return 0
}

// StopError returns why a project was killed in its stop, from the exit code of its stand-in. It is nil after a clean stop.
func StopError(exitCode int) error {
	if exitCode == exitGrace {
		return errGrace
	}
	return nil
}

// IsCrashLoop reports, from the exit code of a stand-in, whether a service has used up the app's restarts.
func IsCrashLoop(exitCode int) bool { return exitCode == exitLoop }

// IsUnhealthy reports, from the exit code of a stand-in, whether a healthcheck has ended the project.
func IsUnhealthy(exitCode int) bool { return exitCode == exitIll }
