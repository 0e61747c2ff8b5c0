// Package machinetest runs whole clusters of state machines in virtual time. The store, the network and
// the apps have no faults, except those that a test sets. The golden scenarios of the state machine run
// here. So do those of tests/internal/scenario, which also run on real nodes and in Erlang.
//
// All events happen one after the other, so the same test always gives the same trace.
package machinetest
