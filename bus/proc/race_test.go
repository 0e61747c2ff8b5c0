//go:build race

package proc

import "runtime"

// The race detector of Go 1.26 crashes if two threads fire timers of the same synctest bubble at the same moment
// (golang/go#78156). These tests do that all the time. So they get one thread, which is enough for the detector to
// find races.
func init() { runtime.GOMAXPROCS(1) }
