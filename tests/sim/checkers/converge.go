package checkers

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Standing is the state of one app as the nodes report it in their heartbeats, after all faults have
// ended.
type Standing struct {
	Candidates []node.Name // nodes that are up and permitted, where the app is started and has not failed
	Idle       []node.Name // nodes that are up and permitted, but where the app is not started
	Barred     []node.Name // nodes that are up, but are not permitted or failed to start the app
	Differing  []node.Name // nodes with other settings, to which no failback leads
	PassedOver []node.Name // nodes that a failover has passed over, and that take nothing over until they return
	Moved      bool        // a command has moved the app at some time
	Returned   bool        // all candidates got a start command after the app's specification changed
	Spec       *policy.Spec
}

// Converged checks that exactly one instance runs, on the best candidate. It returns a description of
// the problem, or "".
func (c *Checker) Converged(name policy.App, st Standing) string {
	a := c.apps[name]
	rec := &a.record
	alive := c.aliveOf(name)
	switch {
	case len(alive) > 1:
		return fmt.Sprintf("%d instances: %s, %s", len(alive), alive[0].name(), alive[1].name())
	case !a.exists && len(st.Candidates) > 0:
		return "it is started, but there is no record"
	case !a.exists || rec.Want == policy.WantStopped || len(st.Candidates) == 0:
		return c.idle(rec, alive, len(st.Candidates) == 0)
	case len(alive) == 0:
		return a.absent(st)
	}
	return c.settled(a, &alive[0], st)
}

// Stopped checks that nothing runs after a stop on all nodes. It returns a description of what still
// runs, or "".
func (c *Checker) Stopped(name policy.App) string {
	a := c.apps[name]
	if a.exists && a.record.Want != policy.WantStopped {
		return "it is to run although it was stopped"
	}
	return c.idle(&a.record, c.aliveOf(name), false)
}

// Wanted reports whether the cluster was told to run the app.
func (c *Checker) Wanted(name policy.App) bool {
	a := c.apps[name]
	return a.exists && a.record.Want == policy.WantRun
}

// Overwritten reports whether no node has written the present value of the app's record. Wanted may then be out of date.
func (c *Checker) Overwritten(name policy.App) bool {
	h := c.records[policy.AppKey(name)]
	return h != nil && h.odd
}

func (c *Checker) aliveOf(name policy.App) (alive []instance) {
	for _, in := range c.instances {
		if in.app == name {
			alive = append(alive, in)
		}
	}
	return alive
}

// idle checks that nothing runs. If no node can run the app (unable), the record may still name a dead
// owner.
func (c *Checker) idle(rec *policy.AppRecord, alive []instance, unable bool) string {
	switch {
	case len(alive) > 0:
		return fmt.Sprintf("%s runs although it should not", alive[0].name())
	case unable:
		return ""
	case c.live(rec.Next):
		return fmt.Sprintf("reserved for %s", rec.Next.Node)
	}
	return ""
}

func (a *app) absent(st Standing) string {
	awaited := func(n node.Name) bool {
		return slices.ContainsFunc(st.Candidates, func(c node.Name) bool { return st.best(c) && st.Spec.Better(n, c) })
	}
	if a.record.First == policy.FirstWait && slices.ContainsFunc(st.Idle, awaited) {
		return "" // the app's first start waits until the better node gets a start command too
	}
	if owner := a.record.Owner.Node; st.Spec.Timeout == policy.Infinite && slices.Contains(st.Spec.Nodes(), owner) && !slices.Contains(st.Candidates, owner) {
		return "" // no failover with an infinite failover timeout
	}
	return fmt.Sprintf("no instance, but %v could run it (owner %q, next %q, first %q)",
		st.Candidates, a.record.Owner.Node, a.record.Next.Node, a.record.First)
}

// live reports whether the session in a slot has not ended.
func (c *Checker) live(s policy.Slot) bool {
	n := c.nodes[s.Node]
	return n.Session == s.Session && n.State == policy.SessionLive
}

func (st *Standing) best(n node.Name) bool {
	return !slices.ContainsFunc(st.Candidates, func(c node.Name) bool { return st.Spec.Better(c, n) })
}

func (st *Standing) failsBackFrom(n node.Name) bool {
	return slices.ContainsFunc(st.Candidates, func(c node.Name) bool {
		return st.Spec.Better(c, n) && !slices.Contains(st.Differing, c) && !slices.Contains(st.PassedOver, c)
	})
}

func (c *Checker) settled(a *app, in *instance, st Standing) string {
	rec := &a.record
	respecified := !st.Returned && rec.Spec != "" && rec.Spec != st.Spec.Version() // a changed specification alone moves no app
	free := st.Spec.Takeover == policy.Never || rec.Pinned && st.Moved || respecified
	switch {
	case !in.up:
		return in.name() + " is still starting"
	case rec.Owner.Node != in.node || rec.Owner.Session != in.session:
		return fmt.Sprintf("%s runs, but the owner is %q", in.name(), rec.Owner.Node)
	case rec.Phase != policy.PhaseRunning:
		return in.name() + " runs, but the record says " + string(rec.Phase)
	case !rec.Next.Empty():
		return fmt.Sprintf("%s runs, but next is %q", in.name(), rec.Next.Node)
	case !slices.Contains(st.Candidates, in.node):
		return in.name() + " runs on a node that may not run it"
	case !free && st.failsBackFrom(in.node):
		return fmt.Sprintf("%s runs, but %v are candidates", in.name(), st.Candidates)
	}
	return ""
}
