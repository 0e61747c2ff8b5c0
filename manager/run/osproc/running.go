package osproc

import "github.com/regent/regent/manager/internal/unit"

// UnitMayRun reports whether a systemd unit runs, or systemd does not tell.
func UnitMayRun(name string) bool { return unit.MayRun(name) }

// UnitMayBeInUse reports whether a node of this machine has the unit, or this user can't tell.
func UnitMayBeInUse(name string) bool { return unit.MayBeInUse(name) }
