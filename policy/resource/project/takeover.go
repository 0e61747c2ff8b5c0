// Package project (not for users) has the rules of a Docker Compose project that is an app, as functions from facts to a step.
package project

import (
	"time"
)

// OldContainer has the facts about a container that exists before the app makes its own.
type OldContainer struct {
	Own      bool // this app has made it
	ByRegent bool // any app has
	OneOff   bool // "compose run" has
	Running  bool

	Misnamed   bool // see compose.Model.Misnamed
	Superseded bool // it is misnamed, but the project has containers with the right name too
	SharesName bool // see compose.Model.sharesName
	Belongs    bool // see compose.Model.Has
	Replaced   bool // see compose.Model.Makes

	Loss          string // data or settings that its replacement would lack
	HasOtherFiles bool   // see compose.Model.hasOtherFiles
}

// Obstacle is a reason why the app must not take over from an old container.
type Obstacle int

const (
	NoObstacle      Obstacle = iota
	OtherName                // the app would get other volumes
	NameIsTaken              // two projects would share containers and volumes
	InactiveService          // a service would be missing
	WouldLose                // see OldContainer.Loss
	OtherFiles               // the app would get other settings
)

func (c OldContainer) Obstacle() Obstacle {
	switch {
	case c.Own, c.OneOff:
		return NoObstacle
	case c.Misnamed && (c.Running || !c.Superseded):
		return OtherName
	case !c.SharesName:
		return NoObstacle
	case !c.Belongs, c.ByRegent && c.Running:
		return NameIsTaken
	case !c.Replaced && c.Running:
		return InactiveService
	case c.Replaced && c.Loss != "":
		return WouldLose
	case c.Replaced && c.HasOtherFiles:
		return OtherFiles
	}
	return NoObstacle
}

// Tolerated has the facts about a container of a project that runs without regent. Docker lets the other services go on
// whatever happens to one, but the app would not.
type Tolerated struct {
	Rule   RestartRule
	Exited bool
	Code   int
	Ran    time.Duration
}

// HasFailed reports whether the service has probably failed at its start, and will again. Codes from 128 on stand for a signal.
func (t Tolerated) HasFailed() bool {
	return t.Exited && !t.Rule.Always && t.Code > 0 && t.Code < 128 && t.Ran < time.Minute
}
