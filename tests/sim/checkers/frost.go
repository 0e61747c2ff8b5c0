package checkers

import "github.com/regent/regent/policy/machine"

// stands reports whether the instance executes nothing.
func (in *instance) stands() bool { return in.frozen || in.onIce }

// Iced records that an instance stands still because its node has frozen it. That counts as its end, unless it thaws.
func (c *Checker) Iced(l PID, run machine.InstanceID) {
	if i := c.find(l, run); i >= 0 {
		if !c.instances[i].frozen {
			c.checkFence(&c.instances[i], c.clock(l))
		}
		c.instances[i].onIce = true
	}
}

// Melted records that a node has thawed an instance.
func (c *Checker) Melted(l PID, run machine.InstanceID) {
	i := c.find(l, run)
	if i < 0 {
		return
	}
	in := &c.instances[i]
	if in.shaken { // its node can notice the rollback only from now on
		in.until = c.noticed(l)
	}
	in.onIce, in.excused = false, false
	switch {
	case c.Overdue(l, in.session):
		c.Fail("I10", "%s thawed without a lease", in.name())
	case in.successor != "" && !in.shaken:
		c.Fail("I10", "%s thawed after the start of %s", in.name(), in.successor)
	}
	c.checkWaking(in)
}

// forgetSuccessors is called when the store has gone back. The nodes can't know of a successor that it has lost.
func (c *Checker) forgetSuccessors(a *app) {
	for i := range c.instances {
		if in := &c.instances[i]; in.app == a.name {
			in.successor = ""
		}
	}
}
