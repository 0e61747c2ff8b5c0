// Package kvtest replaces package kv in tests without NATS. Memory is an
// in-memory store that can simulate the real store's faults. Conformance is a
// test suite that both stores must pass.
//
// Memory never sleeps and starts no goroutine. So it works inside
// testing/synctest and in a simulator.
package kvtest
