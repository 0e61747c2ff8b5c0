package compose

// The rules of a project, as functions from facts to a step. This file has no I/O and no clock, and uses no other file.

import (
	"errors"
	"fmt"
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

// containerEnd has the facts about a container of the running app that has no process any longer.
type containerEnd struct {
	outOfMemory bool
	signalled   bool // see Daemon.WasSignalled
	exited      bool // Docker has seen the end too
	code        int
	ran         time.Duration
	mayFinish   bool // see Model.MayFinish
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
	}
	return nil
}

// The exit codes of a stand-in.
const (
	exitFailed = 1
	exitGrace  = 250
)

var errGrace = errors.New("a container has not stopped within its stop_grace_period")

// outcome says how the work of a stand-in has ended.
type outcome struct {
	failed    bool // the project has ended before any SIGTERM
	killed    bool // a container has not stopped by itself
	signalled bool // SIGTERM has come, perhaps only while the containers of a failed project stopped
}

func (o outcome) exitCode() int {
	switch {
	case o.killed && o.signalled:
		return exitGrace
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
