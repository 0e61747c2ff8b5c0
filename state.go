package regent

import (
	"errors"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/applying/program"
)

// State is what a peer knows about its cluster.
type State struct {
	// Ready says that this peer has joined the others, and has all records. While all peers are ready, a rolling
	// deployment may stop one. It is false without a quorum, and as soon as the context of Run ends.
	Ready bool
	// Quorum says that the cluster can store its records, as far as this peer can tell. Without a quorum, the functions soon stop.
	Quorum bool
	// Functions has an entry for each function of this program, by name.
	Functions map[string]FunctionState
}

// FunctionState describes one function of Go or Cron.
type FunctionState struct {
	Owner string // as the method Owner returns it
	Epoch uint64 // of the present or the last owner; 0: none is known

	// Ended and Err are the last result, on any peer: of a run of Cron, or of a function of Go that has crashed.
	Ended time.Time // zero: none is known
	Err   error     // has only a text; nil: the run has succeeded, or none is known
}

// State only reads memory, so you can call it for each request. It also works before and after Run.
func (c *Cluster) State() State {
	known := c.known()
	s := State{Ready: known.Ready, Quorum: known.Quorum, Functions: map[string]FunctionState{}}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, fn := range c.functions {
		f := known.Functions[fn.Name]
		described := FunctionState{Owner: f.Owner, Epoch: uint64(f.Epoch)}
		if f.Ended != 0 {
			described.Ended = f.Ended.UTC()
		}
		if f.Error != "" {
			described.Err = errors.New(f.Error)
		}
		s.Functions[fn.Name] = described
	}
	return s
}

// Owner returns the Self of the peer that runs a function, or that will make the next call of a function of Cron. It returns ""
// if this peer knows of none, as during a failover or after Run has returned. Owner only reads memory, so you can
// call it for each request.
//
// The answer can be out of date. Use it to route requests, and do exclusive work only inside the function.
func (c *Cluster) Owner(name string) string {
	if r := c.running.Load(); r != nil && r.replica != nil {
		return r.replica.Owner(name) // its whole state would cost more with each function
	}
	return c.known().Functions[name].Owner
}

func (c *Cluster) known() program.State {
	r := c.running.Load()
	var s program.State
	switch {
	case r == nil:
		return s
	case r.replica != nil:
		s = r.replica.State()
	case r.state.Load() != nil:
		s = *r.state.Load()
	}
	s.Ready = s.Ready && !async.Closed(r.stops)
	return s
}
