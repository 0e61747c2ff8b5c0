package program

import (
	"github.com/regent/regent/policy"
)

// State is what a program may know about its cluster, with peers or on a connection. The root package explains the fields.
// Don't change a State that was passed on.
type State struct {
	Ready, Quorum bool
	Functions     map[string]FunctionState // has each function of this program
}

// FunctionState describes one function.
type FunctionState struct {
	Owner string // the field Self of that program; empty: none is known
	Epoch policy.Epoch
	Ended policy.Time // when the last call ended by itself, or the last run of a job got its result; 0: none is known
	Error string      // of that call; empty: it has succeeded
}
