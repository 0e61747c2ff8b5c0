// Package proof decides what a warden kills, and when it may write a proof of death. The real warden
// (manager/run/warden) and the simulation both use it.
package proof

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Warden is what a warden knows about its node. G identifies a process group. All times count from
// the boot of the host. The zero value knows nothing.
type Warden[G comparable] struct {
	run    NodeRun
	groups []G
	all    bool          // groups is complete
	armed  time.Duration // 0: never
	until  time.Duration // after Begin: when the warden gives up waiting
}

// NodeRun is one run of a node's process.
type NodeRun struct {
	Node  node.Name
	Agent policy.Nonce
	TTL   time.Duration
}

// Watch sets the node that the warden watches.
func (v *Warden[G]) Watch(l NodeRun) { v.run = l }

// Add records a group that is about to execute a command.
func (v *Warden[G]) Add(g G) { v.groups = append(v.groups, g) }

// Gone records that all processes of a group have ended.
func (v *Warden[G]) Gone(g G) {
	v.groups = slices.DeleteFunc(v.groups, func(o G) bool { return o == g })
}

// Arm sets the deadline by which the node's apps must be gone; 0 means never.
func (v *Warden[G]) Arm(at time.Duration) { v.armed = at }

// All records that the node has also named every group that is older than this warden.
func (v *Warden[G]) All() { v.all = true }

// Groups returns the number of groups that may be alive.
func (v *Warden[G]) Groups() int { return len(v.groups) }

// Passed reports whether the deadline has passed.
func (v *Warden[G]) Passed(now time.Duration) bool { return v.armed > 0 && now >= v.armed }

// Target is the node's process (Agent) or a process group.
type Target[G comparable] struct {
	Agent bool
	Group G // if Agent is false
}

// Patience limits the wait for killed processes, and the attempts to write the proof of death.
func (v *Warden[G]) Patience() time.Duration { return 2 * v.run.TTL }

// Begin returns what to kill, in order, after the deadline has passed or the node's socket has closed.
// A closed socket does not prove that the node is dead. So the node is killed too, and first:
// otherwise it could renew its lease or start apps again.
func (v *Warden[G]) Begin(now time.Duration) []Target[G] {
	v.until = now + v.Patience()
	return append([]Target[G]{{Agent: true}}, v.targets()...)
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

// Look checks the result of the kills, and returns what to kill again. A signal that was sent proves
// nothing: each process must be seen to be gone.
func (v *Warden[G]) Look(now time.Duration, agentGone bool, gone func(G) bool) ([]Target[G], Verdict) {
	v.groups = slices.DeleteFunc(v.groups, gone)
	switch {
	case agentGone && len(v.groups) == 0:
		if !v.all {
			return nil, Unknown
		}
		return nil, Certify
	case now > v.until:
		return v.targets(), GiveUp
	}
	return v.targets(), Wait // kill again: a process may have forked after the last kill
}

// MarkDead returns the write that is the proof of death. Read the node's record only after all its
// processes are gone. The write replaces exactly that revision, so it can never end a later run of the
// node. over is true if there is nothing to write: the record shows the end already, or another run.
func (l NodeRun) MarkDead(c policy.Record) (w policy.Write, over bool) {
	rec := c.Node
	if rec == nil || rec.Agent != l.Agent || rec.State.Over() {
		return policy.Write{}, true
	}
	dead := *rec
	dead.State = policy.SessionDead
	return policy.Write{Record: policy.Record{Key: policy.NodeKey(l.Node), Node: &dead}, Expect: c.Rev}, false
}

// MarkDead calls [NodeRun.MarkDead] for the watched node.
func (v *Warden[G]) MarkDead(c policy.Record) (w policy.Write, over bool) {
	return v.run.MarkDead(c)
}
