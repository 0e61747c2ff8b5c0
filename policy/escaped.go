package policy

import (
	"slices"

	"github.com/regent/regent/policy/node"
)

// Escaped says that an app has handed work to a daemon, where no stop ends it. The zero value says that it has not.
type Escaped struct {
	Node    node.Name `json:"node"`             // where the app has done so
	Program string    `json:"program"`          // such as docker
	Guests  []Process `json:"guests,omitempty"` // the work, as far as it is known; at most GuestsMax; never changed in place
}

// GuestsMax keeps a record small.
const GuestsMax = 8

// Process names a process of one machine. The start time tells it from a later one with the same PID.
type Process struct {
	PID       int    `json:"pid"`
	StartTime uint64 `json:"start_time"` // in clock ticks after boot
}

// IsSet reports whether some work has escaped.
func (e Escaped) IsSet() bool { return e.Program != "" }

// Equal reports whether both say the same.
func (e Escaped) Equal(o Escaped) bool {
	return e.Node == o.Node && e.Program == o.Program && slices.Equal(e.Guests, o.Guests)
}

// EscapedWork returns the field Escaped while it holds the app. The hold itself is in Stranded, which version 0.7.0 obeys too.
// That version may lift the hold, and then keeps the field that it does not know.
func (r *AppRecord) EscapedWork() Escaped {
	if r.Stranded.Node != r.Escaped.Node && !r.Stranded.Accepted {
		return Escaped{}
	}
	return r.Escaped
}
