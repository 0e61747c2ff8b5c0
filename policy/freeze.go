package policy

import "time"

// Freeze says what a node does with a distributed app when its lease runs out. It freezes the app, or else kills it.
type Freeze struct {
	Limit time.Duration // the longest pause of the network that the app survives frozen; 0: the app is killed
	Bar   FreezeBar     // why the app is killed

	// Explicit says that a file sets the limit. The app then stays frozen even if that could harm a successor.
	Explicit bool
}

// FreezeBar is the reason why an app can't be frozen, as a clause such as "it has a mount". It is only for display.
type FreezeBar string
