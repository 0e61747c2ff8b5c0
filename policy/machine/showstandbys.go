package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
)

// addStandbys adds to the status of an app when it last ran on each standby, and what the other nodes find when they connect to it.
func (m *display) addStandbys(a *app, s *status.App) {
	add := func(n node.Name, about About, reach policy.Reach) {
		s.Rehearsing = s.Rehearsing || about.Rehearses
		if o := about.Outside; o != nil && o.Epoch == s.Epoch && n != s.Node && reach.Down+reach.Lost == 0 { // a node without its own link proves nothing
			if s.Outside == nil {
				s.Outside = standby.Sight{}
			}
			s.Outside[n] = o.Ports
		}
	}
	add(m.cfg.Self, m.aboutOn(a, m.cfg.Self), a.fitness.Reach())
	for mb, ab := range m.reporters(a) {
		add(mb.name, ab.About, ab.Reach)
	}
	var ran policy.LastRuns
	if head := m.head(a); head.rec != nil {
		ran = head.rec.Ran
	}
	s.RunsKnownSince = ran.Since
	for i := range s.Candidates {
		c := &s.Candidates[i]
		run, disk := ran.Of(c.Node), m.diskOf(c.Node)
		if isReplaced := run.Disk != "" && disk != "" && run.Disk != disk; c.Node != s.Node && !isReplaced {
			c.LastRan = run.At
		}
		c.NeverRan = c.Node != s.Node && c.LastRan == 0 && len(ran.On) > 0
	}
}

// diskOf returns the ID of a node's data directory, or "" if this node has not heard it.
func (m *display) diskOf(n node.Name) policy.DiskID {
	if n == m.cfg.Self {
		return m.cfg.Disk
	} else if mb := m.memberOf[n]; mb != nil {
		return mb.heartbeat.Disk
	}
	return ""
}
