package dircopy

import (
	"context"
	"time"

	"github.com/regent/regent/policy"
)

// App is all that runs of an app's group on the holder.
type App interface {
	Processes() []int
	// PauseMax returns the longest pause that does the app no harm, or why it can't be paused.
	PauseMax() (time.Duration, error)
	// Pause returns when no process runs or is inside a system call. They run again after the limit, whatever the caller does.
	// resume reports whether they have stood still until then.
	Pause(limit time.Duration) (resume func() bool, _ error)
}

// Scene is what one instant has: the directories of all apps of a group.
type Scene struct {
	Sources         []Source
	App             App
	Every, PauseMax time.Duration
	InProcess       bool       // a part of the app runs in this process, and would lose its locks on each file that is closed here
	Fragile         policy.App // a member that runs on during a pause, because pauses have ended it
}

// CameraSettings are what a Camera needs. All fields are required.
type CameraSettings struct {
	Dir    string // for shadows; it may not exist yet
	Scene  func(context.Context) (Scene, error)
	Paused func(time.Duration) // is called after each pause
}

// Wish asks the holder for an instant.
type Wish struct {
	After  policy.Time     `json:"after,omitempty"`  // the standby has this one, or has tried it
	Within policy.Duration `json:"within,omitempty"` // unless 0, an older one will not do
	Waits  bool            `json:"waits,omitempty"`  // a new one may wait until the app can be paused again
}

// Verdict answers a Wish.
type Verdict struct {
	At    policy.Time     `json:"at,omitempty"`    // by the holder's clock; 0: there is no instant
	Why   string          `json:"why,omitempty"`   // why not, with the way out
	Age   policy.Duration `json:"age,omitempty"`   // of an instant that was taken for another standby
	Pause policy.Duration `json:"pause,omitempty"` // how long the app has stood still for the last instant that needed that
	Tight string          `json:"tight,omitempty"` // the pauses use most of their time; with the way out
}

// Blurred is the error of a Fetch that has got no instant.
type Blurred struct{ Why string }

func (b Blurred) Error() string { return b.Why }
