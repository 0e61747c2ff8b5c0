// Package scenario has the language that describes how distributed applications behave. The same
// scenarios run on three systems: the state machine of regent in virtual time, real regent nodes, and
// real Erlang nodes. Each scenario is a file in testdata. docs/dev/scenarios.md describes the
// language.
//
// Parse reads a file. An Engine makes a World for it. Play performs one statement after the other,
// checks what the file expects, and returns a Trace of what could be seen from outside. Differences
// compares two traces. They may differ only where the file says so.
package scenario
