package machine

import "github.com/regent/regent/policy/status"

// What does a rolling upgrade from 0.6.0 need? Delete this file when nodes of that version may no longer join.

// flagFeatures sets the flags by which a node of 0.6.0 knows that this node is not older than itself. Without them it
// refuses groups, schedules and orders, and so also the drain with which an upgrade begins. This version reads them only in isTooOld.
func (b *Heartbeat) flagFeatures() {
	b.Together = true
	b.Jobs = true
	b.JobsFollow = true
	b.Orders = true
}

// isOnlyForOlderNodes reports whether a node of 0.6.0 sends this reason only for the sake of earlier versions.
// It is no obstacle: each node judges the copies and the settings of the others itself.
func isOnlyForOlderNodes(unable status.Standing) bool {
	return unable == status.StandingIncomplete || unable == "other_settings"
}
