// Package kvtest replaces package kv in tests without NATS. Memory is a store in memory that can
// have the faults of the real one. Conformance is a test suite that both stores must pass.
//
// Memory never waits for time and starts no goroutine. So it works inside testing/synctest and in a
// simulator.
package kvtest
