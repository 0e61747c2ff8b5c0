package machine

import (
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// faultOn returns the cause behind the text that whyUnable or groupObstacle has returned for node n.
func (m *facts) faultOn(a *app, n node.Name, why status.Standing, text string) fault.Fault {
	switch {
	case text == "":
		return ""
	case n != m.cfg.Self:
		return m.reportOf(m.head(a), n).Fault
	}
	for _, b := range m.groupOrSelf(a) {
		if f := m.ownFault(b, why); f != "" {
			return f
		}
	}
	return fault.Other
}

// ownFault is empty unless this member of a group knows the cause of the standing.
func (m *facts) ownFault(a *app, why status.Standing) fault.Fault {
	switch why {
	case status.StandingCleanup:
		return a.fitness.CleanupFault()
	case status.StandingNoData:
		return a.data.Fault
	case status.StandingFailed:
		return a.fitness.Fault()
	case status.StandingUnchecked:
		if m.stillBoots(a) {
			return fault.Untried
		}
		if noData, _ := m.lacksData(a); noData == why && m.whyIneligible(a) == "" {
			return fault.DataUnchecked
		}
	}
	return ""
}
