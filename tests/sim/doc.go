// Package sim simulates whole clusters in virtual time, with several machines, a store, a network, app
// processes and many kinds of faults. One number, the seed, decides everything: the same seed gives
// the same simulation, event by event.
//
// A simulation is a series of rounds. Each round begins with a "storm": a few kinds of faults happen
// at random times, while package checkers watches for unsafe steps. Then comes a "calm": all faults
// end, and each app must end up where it belongs.
//
//	go test ./tests/sim                                  some hundred simulations
//	go test ./tests/sim -run TestSeed$ -seed=17 -v        one simulation, event by event
//	make sim                                             a long run: -seeds -hours -duration -from
//	make teeth                                           does it notice broken protocols?
//
// Only the state machine (policy/machine) and the rules (such as policy/appdata) are real; copier.go replaces
// the I/O of package storage. The simulation assumes what docs/dev/protocol.md
// assumes: the store is linearizable per key, the rates of clocks differ by at most one in a thousand,
// a killed process is gone within Lease.Kill, and a timer fires at most Lease.Late late. Everything
// else may go wrong.
package sim
