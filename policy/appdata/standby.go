package appdata

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Steering is all that the work on an app's data knows of the cluster. The state machine sends it after each change,
// and nobody changes its lists. The zero value lets the node neither look, nor fetch, nor serve.
type Steering struct {
	Nodes   []node.Name  // the app's list. No other node may fetch its files
	Looks   bool         // this node is in that list, and has had a lease. Until then it may not have read the record
	Owns    bool         // this node owns the app
	Highest policy.Epoch // see Start.Above
	Failed  []policy.App // the app's group while this node has given it up after a failure, so that its start may be undone

	Round     Round
	Reachable []node.Name // the other nodes that may answer. A holder need not be in the list
	Worse     []Copy      // of the nodes that come after this one, by their settings or else in the list

	FailsAlone bool // this node fails a check "eligible" that the owner passes
	WasFresh   bool // see Comparison.IsFresh

	Stranded policy.Stranded // as in the app's record
	Escaped  policy.Escaped  // the same, if it holds the app on this node
	Unfiled  policy.Unfiled  // the same
	RanLast  node.Name       // only with Unfiled: the owner, or else the node that has released the app
}

// Equal is called for each app in each step, so it must not allocate.
func (s Steering) Equal(o Steering) bool {
	return s.Looks == o.Looks && s.Owns == o.Owns && s.Highest == o.Highest && s.Round == o.Round && s.FailsAlone == o.FailsAlone &&
		s.WasFresh == o.WasFresh && slices.Equal(s.Nodes, o.Nodes) && slices.Equal(s.Failed, o.Failed) &&
		slices.Equal(s.Reachable, o.Reachable) && slices.Equal(s.Worse, o.Worse) && s.Stranded.Equal(o.Stranded) &&
		slices.Equal(s.Unfiled, o.Unfiled) && s.RanLast == o.RanLast && s.Escaped.Equal(o.Escaped)
}

// Copy is the copy of another node.
type Copy struct {
	Node node.Name
	Made policy.Time // see CopyReport
}

// Standby is what one node knows when it thinks of a copy.
type Standby struct {
	Steering
	Record Record
	Own    Report // what Judge says about the node's directories
	Every  time.Duration
	InUse  bool // a member of the app's group runs here, so no copy may touch the directories
}

// Source returns what the node would copy now.
func (s Standby) Source() Source {
	source := Source{Every: s.Every, Round: s.Round, Unfit: s.Own.State == Unfit, FailsAlone: s.FailsAlone}
	isNewer := func(c Copy) bool { return c.Node != s.Own.Holder && c.Made > s.Own.Copy.Made }
	source.Trails = s.Own.Incomplete && !s.Own.Copy.RefusesBlur() && slices.ContainsFunc(s.Worse, isNewer)
	for _, name := range slices.Sorted(maps.Keys(s.Record.Dirs)) {
		e := s.Record.Dirs[name]
		source.Since = max(source.Since, e.Since)
		source.Final = max(source.Final, e.Final)
	}
	hasStarted := source.Since != 0 && s.Record.Accepted == "" // accepted data has no stamp until its first start
	if hasStarted && !s.InUse && slices.Contains(s.Reachable, s.Own.Holder) {
		source.Holder = s.Own.Holder
	}
	return source
}

// ErrOvertaken ends an attempt without a result.
var ErrOvertaken = errors.New("the data has another holder")

// ErrTooOld is why two nodes exchange no copy.
var ErrTooOld = errors.New("its regent is older than 0.7.0. Upgrade regent there")

// IsOvertaken reports whether the node would no longer copy from the holder with which an attempt has begun.
func (s Standby) IsOvertaken(began Source) bool { return s.Source().Holder != began.Holder }

// Outcome returns the result of an attempt that has just ended. The slower standby of a move sees the app
// start elsewhere, which is no failure.
func (s Standby) Outcome(began Source, failure error) error {
	switch now := s.Source(); {
	case failure == nil && !began.Round.Last:
		return nil
	case now.Since != began.Since, s.IsOvertaken(began):
		return ErrOvertaken
	case failure != nil || s.Own.State == Fit && !s.Own.Incomplete:
		return failure
	case now.Round != began.Round:
		return ErrOvertaken
	}
	return fmt.Errorf("the app has left no final stamp on %s. See the log of that node", began.Holder)
}
