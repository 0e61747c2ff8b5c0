// Package proof (not for users) decides what a warden kills, and when it may write a proof of death. The real warden
// (manager/internal/fence/warden) and the simulation both use it.
package proof

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// NodeRun is one run of a node's process.
type NodeRun struct {
	Node    node.Name
	Process policy.Nonce
	TTL     time.Duration // length of the node's lease
}

// Warden is what a warden knows about the node that it watches. G identifies a process group. All times
// are measured from the boot of the host.
type Warden[G comparable] struct {
	NodeRun

	groups   []G
	complete bool          // the node has reported all its groups
	deadline time.Duration // 0: never
	giveUpAt time.Duration // set by BeginKill
}

// Add records a group that is about to execute a command.
func (v *Warden[G]) Add(g G) { v.groups = append(v.groups, g) }

// Remove records that all processes of a group have ended.
func (v *Warden[G]) Remove(g G) {
	v.groups = slices.DeleteFunc(v.groups, func(o G) bool { return o == g })
}

// Arm sets the deadline by which the node's apps must be gone; 0 means never.
func (v *Warden[G]) Arm(at time.Duration) { v.deadline = at }

// MarkComplete records that the node has reported all its groups, also those that started before this
// warden.
func (v *Warden[G]) MarkComplete() { v.complete = true }

// Groups returns the number of groups that may be alive.
func (v *Warden[G]) Groups() int { return len(v.groups) }

// DeadlinePassed reports whether the deadline has passed.
func (v *Warden[G]) DeadlinePassed(now time.Duration) bool {
	return v.deadline > 0 && now >= v.deadline
}

// Target is something to kill: the node's process or a process group.
type Target[G comparable] struct {
	IsNode bool
	Group  G // if IsNode is false
}

// Patience limits the wait for killed processes, and the attempts to write the proof of death.
func (v *Warden[G]) Patience() time.Duration { return 2 * v.TTL }

// BeginKill returns what to kill, in order, after the deadline has passed or the node's socket has
// closed. A closed socket does not prove that the node is dead. So the warden kills the node first:
// otherwise the node could renew its lease or start apps again.
func (v *Warden[G]) BeginKill(now time.Duration) []Target[G] {
	v.giveUpAt = now + v.Patience()
	return append([]Target[G]{{IsNode: true}}, v.targets()...)
}

func (v *Warden[G]) targets() (ts []Target[G]) {
	for _, g := range v.groups {
		ts = append(ts, Target[G]{Group: g})
	}
	return ts
}

// Verdict says what the warden does next.
type Verdict int

// Verdicts.
const (
	Wait    Verdict = iota // a process is alive: kill it and look again
	Certify                // all processes are gone: write the proof of death
	Unknown                // the known processes are gone, but there may be others: no proof
	GiveUp                 // a process survives SIGKILL: no proof
)

// Check checks the result of the kills, and returns what to kill again. A signal that was sent proves
// nothing: each process must be seen to be gone.
func (v *Warden[G]) Check(now time.Duration, nodeGone bool, gone func(G) bool) ([]Target[G], Verdict) {
	v.groups = slices.DeleteFunc(v.groups, gone)
	switch {
	case nodeGone && len(v.groups) == 0:
		if !v.complete {
			return nil, Unknown
		}
		return nil, Certify
	case now > v.giveUpAt:
		return v.targets(), GiveUp
	}
	return v.targets(), Wait // kill again: a process may have forked after the last kill
}

// MarkDead returns the write that is the proof of death. Read the node's record only after all its
// processes are gone. The write replaces exactly that revision, so it can never end a later run of the
// node. The second result is true if there is nothing to write: the record shows that this run has
// ended, or belongs to another run. The other arguments are the time now; see policy.Death.
func (l NodeRun) MarkDead(c policy.Record, at policy.Time, clock string, mono time.Duration) (w policy.Write, over bool) {
	rec := c.Node
	if rec == nil || rec.Process != l.Process || rec.State.Over() {
		return policy.Write{}, true
	}
	dead := *rec
	dead.State = policy.SessionDead
	dead.Death = policy.Death{Session: rec.Session, Process: rec.Process, Proof: policy.ProofWarden, By: l.Node, At: at, Clock: clock, Mono: mono}
	return policy.Write{Record: policy.Record{Key: policy.NodeKey(l.Node), Node: &dead}, Expect: c.Rev}, false
}
