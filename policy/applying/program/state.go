package program

import (
	"maps"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/status"
)

// State is what a program may know about its cluster, with peers or on a connection. The root package explains the fields.
// Don't change a State that was passed on.
type State struct {
	Ready, Quorum bool
	Functions     map[string]FunctionState // has each function of this program, and may have those of its other versions
}

// FunctionState describes one function.
type FunctionState struct {
	Owner string // the field Self of that program; empty: none is known
	Epoch policy.Epoch
	Ended policy.Time // when the last call ended by itself, or the last run of a job got its result; 0: none is known
	Error string      // of that call; empty: it has succeeded
}

// Equal reports whether nothing has changed.
func (s State) Equal(other State) bool {
	return s.Ready == other.Ready && s.Quorum == other.Quorum && maps.Equal(s.Functions, other.Functions)
}

// Footing says how a peer stands in its cluster.
type Footing struct {
	Quorum  bool // most voters are up, and the store has taken the latest renewals
	IsUp    bool // the node has its lease, waits for nothing, and does not stop
	Current bool // the node knows of no gap in its replica of the records
	Grows   bool // the node is still the only voter of several peers, so its stop would stop all
}

// IsFirm reports whether the peer has no trouble.
func (f Footing) IsFirm() bool { return f.Quorum && f.IsUp && f.Current && !f.Grows }

// Describe returns the states of a peer's functions. recordOf returns nil for a job without a record.
func (p Peers) Describe(functions []Function, apps []status.App, recordOf func(policy.App) *job.Record) map[string]FunctionState {
	states := make(map[string]FunctionState, len(functions))
	isJob := map[string]bool{}
	for _, f := range functions {
		states[f.Name] = FunctionState{}
		isJob[f.Name] = f.IsJob
	}
	for i := range apps {
		a := &apps[i]
		s := FunctionState{Epoch: a.Epoch}
		if a.State == status.AppRunning || a.State == status.AppStarting {
			s.Owner = p.EntryOf(a.Node)
		}
		if e := a.LastExit; e != nil && e.Cause.Kind != "" {
			s.Ended, s.Error = e.Time, e.Reason
		}
		if isJob[string(a.Name)] {
			s.Ended, s.Error = LastRun(recordOf(a.Name))
		}
		states[string(a.Name)] = s
	}
	return states
}

// LastRun returns the fields Ended and Error of a job. The record may be nil.
func LastRun(r *job.Record) (ended policy.Time, failure string) {
	if r == nil || len(r.Results) == 0 {
		return 0, ""
	}
	last := r.Results[len(r.Results)-1]
	if last.Outcome == job.Succeeded {
		return last.Ended, ""
	}
	return last.Ended, last.String()
}
