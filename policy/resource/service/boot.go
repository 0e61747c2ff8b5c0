package service

// What would a start have to wait for, on a machine that still boots? systemd has a job for each unit that it has yet to start.

import (
	"slices"
	"strings"
)

// Ties are what systemd knows about the dependencies of one unit.
type Ties struct {
	Needs    []string // Requires, Requisite and BindsTo
	Wants    []string
	After    []string
	IsActive bool
}

// AwaitedUnit returns a queued unit without which this one would not start now, or "".
func AwaitedUnit(unit string, queued []string, tiesOf func(unit string) Ties) string {
	started := []string{unit} // the units that the start would start, and wait for
	for i := 0; i < len(started); i++ {
		ties := tiesOf(started[i])
		if ties.IsActive {
			continue
		}
		for _, other := range slices.Concat(ties.Needs, ties.After) {
			switch {
			case slices.Contains(started, other):
			case slices.Contains(queued, other):
				return other
			case slices.Contains(ties.Needs, other), slices.Contains(ties.Wants, other):
				started = append(started, other)
			}
		}
	}
	return ""
}

// ChangesPath reports whether a mount changes what a program finds at a path, or below it. Both must be clean.
// The root does not count, or an app that names it would wait for every file server.
func ChangesPath(mountPoint, path string) bool {
	isBelow := func(inner, outer string) bool { return strings.HasPrefix(inner+"/", outer+"/") }
	return path != "/" && (isBelow(path, mountPoint) || isBelow(mountPoint, path))
}
