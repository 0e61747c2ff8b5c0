// Package repair (not for users) decides what a voter does about a damaged copy of the records.
//
// A record that the leader lacks is lost for all nodes. So each voter compares its copy with the leader's: at its
// start, after each election, and once a minute. A copy is damaged if it lacks records or can't be read, if a raft log
// can't be read, or if somebody has removed its files. The node keeps running, and its status shows the damage.
//
// A voter with a damaged copy avoids leading. It deletes its copy and fetches the records again, but only while all
// other voters are up and complete. So the last good copy is never deleted. If the leader's copy is the damaged one,
// the voter asks to lead. A voter with an empty disk is another case: see policy/voters/disks.go.
//
// manager/internal/node/voter/replica.go tells a State what it sees, and carries out the Action that it gets back.
package repair

import (
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

const (
	compareEvery = time.Minute // interval between comparisons with the leader's copy
	compareRetry = time.Second
	refetchEvery = 10 * time.Minute // least time between refetches of the records, because each one stops JetStream
	refetchRetry = 30 * time.Second
	removedMax   = 10 * time.Second // how long a voter without files waits for the others to have complete copies
)

// notCompared is what the status shows until this voter has compared its copy of the records with the
// leader's. The copy may have lost records while the voter was down.
const notCompared = "not compared with the leader's replica yet"

// Action is what the voter does next.
type Action string

// The actions. The voter reports the result to the method that the comment names.
const (
	Rest        Action = "rest"
	Compare     Action = "compare"      // compare the copy with the leader's: Compared
	AskVoters   Action = "ask voters"   // ask the other voters whether their copies are complete: Asked
	Refetch     Action = "refetch"      // delete the copy, and fetch it again: Refetched
	RefetchLogs Action = "refetch logs" // the same for the damaged raft logs only
	Reopen      Action = "reopen"       // restart JetStream with the files that are left: Reopened
	Lead        Action = "lead"         // ask the leader to hand over to this voter
	HandOver    Action = "hand over"    // let a voter with a complete replica lead
)

// State is what a voter knows about its copy.
type State struct {
	Damage string    // what is wrong with this copy; empty: nothing known
	Fault  string    // what the status shows
	Leader node.Name // of the records, at the last look

	self      node.Name
	next      time.Time // when the next comparison or repair is due
	removedAt time.Time // when somebody deleted files of this copy; zero: nobody did
	lacked    bool      // a directory of this copy was missing at the last check
	repair    Action    // the refetch that this round works towards; Rest: the round only compares
	last      map[Action]refetchResult
}

type refetchResult struct {
	next time.Time // the earliest time for another attempt
	text string    // shown in the status until the next attempt
}

// New returns the state of a voter whose server has just started.
func New(self node.Name, alone bool) *State {
	s := &State{self: self, last: map[Action]refetchResult{}}
	if !alone {
		s.Fault = notCompared
	}
	return s
}

// FilesChecked reports whether somebody has removed files. A directory must be missing twice in a row, because it is
// also missing for a moment while a stream is being deleted.
func (s *State) FilesChecked(lacksDirectory, lackedMarker bool, now time.Time) (removed bool) {
	lackedBefore := s.lacked
	s.lacked = lacksDirectory && s.removedAt.IsZero()
	if removed = lackedMarker || lackedBefore && s.lacked; removed {
		s.removedAt, s.next = now, time.Time{}
	}
	return removed
}

// LogsDamaged begins a round while a raft log is damaged. Without its log a copy gets no writes, and can't be compared.
func (s *State) LogsDamaged(now time.Time) Action {
	if now.Before(s.next) {
		return Rest
	}
	s.next, s.repair = now.Add(compareRetry), RefetchLogs
	if s.Damage == "" {
		s.setDamage("a raft snapshot can't be read")
	}
	return AskVoters
}

// Alone begins a round without other voters. There is nothing to compare with.
func (s *State) Alone() Action {
	s.Fault = s.Damage
	return Rest
}

// Look begins any other round. The leader is empty if the records have none.
func (s *State) Look(leader node.Name, allConnected bool, now time.Time) Action {
	if leader != s.Leader {
		s.Leader, s.next = leader, time.Time{}
	}
	removed := !s.removedAt.IsZero()
	if removed && now.Sub(s.removedAt) > removedMax && allConnected {
		// Stop waiting for the other voters to have complete copies: if two voters have lost files, each
		// would wait for the other for ever. Restarting JetStream is safe, because it deletes nothing.
		return Reopen
	}
	if removed {
		s.setDamage("somebody has removed its files")
	}
	switch {
	case leader == s.self && removed:
		return HandOver
	case leader == s.self: // the other voters compare their replicas with this one
		s.Fault = s.Damage
		return Rest
	case now.Before(s.next):
		return Rest
	case s.Damage == "":
		s.next, s.repair = now.Add(compareRetry), Rest
		return Compare
	}
	s.next, s.repair = now.Add(compareRetry), Refetch
	return AskVoters
}

// AvoidsLeading is true only while there is a leader. A damaged leader is better than none.
func (s *State) AvoidsLeading() bool { return s.Damage != "" && s.Leader != "" }

// Asked takes the other voters that are down or incomplete.
func (s *State) Asked(incomplete []node.Name, now time.Time) Action {
	switch {
	case !s.MayDelete(incomplete):
		return Rest
	case s.repair == Refetch && s.removedAt.IsZero():
		return Compare // again, because the leader may have changed
	}
	return s.refetchIfDue(now)
}

// MayDelete reports whether all other voters are up and complete. The status names those that are not. The voter
// asks once more when its JetStream has stopped, just before it deletes.
func (s *State) MayDelete(incomplete []node.Name) bool {
	if len(incomplete) > 0 {
		s.Fault = s.Damage + "; this node fetches it again when these voters are up and complete: " + voters.List(incomplete)
	}
	return len(incomplete) == 0
}

// Comparison is the difference between this copy and the leader's.
type Comparison struct {
	Unreadable       error  // of this copy
	Lost, LeaderLost string // the keys that only the leader's copy has, and those that only this copy has
}

// Compared replaces a damaged copy only if the leader's has everything that this one has.
func (s *State) Compared(c Comparison, now time.Time) Action {
	switch {
	case c.Unreadable != nil:
		s.setDamage(c.Unreadable.Error())
	case c.Lost != "":
		s.setDamage("it has lost " + c.Lost)
	case c.LeaderLost != "":
		return Lead
	default:
		s.Damage, s.Fault, s.next = "", "", now.Add(compareEvery)
		return Rest
	}
	if s.repair != Refetch || c.LeaderLost != "" {
		return Rest
	}
	return s.refetchIfDue(now)
}

func (s *State) refetchIfDue(now time.Time) Action {
	if last := s.last[s.repair]; now.Before(last.next) {
		s.Fault = s.Damage + last.text
		return Rest
	}
	return s.repair
}

// Refetched takes the result of Refetch or RefetchLogs.
func (s *State) Refetched(err error, now time.Time) {
	if err != nil {
		s.last[s.repair] = refetchResult{now.Add(refetchRetry), "; the repair failed, and this node tries again: " + err.Error()}
		return
	}
	s.last[s.repair] = refetchResult{now.Add(refetchEvery), ", soon after it was copied again: check the disk"}
	s.Reopened()
}

// Reopened forgets the damage, because JetStream has started again.
func (s *State) Reopened() { s.Damage, s.Fault, s.removedAt = "", notCompared, time.Time{} }

func (s *State) setDamage(how string) { s.Damage, s.Fault = "damaged, "+how, "damaged, "+how }
