package checkers

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// Violation is one broken invariant.
type Violation struct {
	Rule   string
	Detail string
}

func (v Violation) String() string { return v.Rule + ": " + v.Detail }

func broken(rule, format string, args ...any) Violation {
	return Violation{rule, fmt.Sprintf(format, args...)}
}

// Lease has the times that limit how long an instance may run.
type Lease struct {
	Fence time.Duration // how long a node may run apps after renewing its lease
	Kill  time.Duration // extra time after Fence for killing the processes
	Late  time.Duration // how late a timer may fire
	Grace time.Duration // extra time while the store stalls; it ends when the session is expired
	Short time.Duration // the short lease of the configuration; 0: none
}

// History holds all observations of one cluster.
type History struct {
	Instances []*trace.Instance         // in the order in which they began
	Records   []trace.Record            // in any order
	Answers   map[string][]trace.Answer // by session
	Leases    map[string]Lease          // by node
	Now       trace.Instant             // the end of the history

	// Lag returns how long the test machine stalled between two instants. A stall extends the time
	// that processes have to end. Nil means no stalls.
	Lag func(from, to trace.Instant) time.Duration

	// Leaders reports whether the checks ignore an instance's child processes and
	// look only at the process that the node started. On a frozen host regent
	// promises nothing about child processes; Orphans lists them. Nil means that
	// child processes are always checked.
	Leaders func(*trace.Instance) bool
}

// sorted returns the records in the order in which they were stored.
func (h *History) sorted() []trace.Record {
	return slices.SortedFunc(slices.Values(h.Records), func(a, b trace.Record) int {
		return cmp.Or(cmp.Compare(a.Bucket, b.Bucket), cmp.Compare(a.Rev, b.Rev))
	})
}

// end returns when an instance ended, or h.Now if it still runs.
func (h *History) end(in *trace.Instance) trace.Instant {
	if p, ok := in.Leading(); ok && h.Leaders != nil && h.Leaders(in) {
		return cmp.Or(p.End, h.Now)
	}
	if end := in.End(); end != 0 {
		return end
	}
	return h.Now
}

// Check runs all checks that need only the history.
func (h *History) Check() []Violation {
	return slices.Concat(h.together(), h.Claims(), h.Epochs(), h.Fences(), h.Endings())
}

func (h *History) together() (all []Violation) {
	for _, o := range h.Together() {
		all = append(all, broken("I1", "%s", o))
	}
	return all
}
