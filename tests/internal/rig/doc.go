// Package rig builds and starts what the tests of whole systems need:
//
//   - [Regent], [Build] and [Release] build programs.
//   - [Start] starts a [Process], and a [Host] runs regent with files of its own.
//   - A [Cluster] has three nodes inside the test's process.
//   - [NATS] runs a NATS server inside the test's process, and a [Server] is a stock nats-server.
//   - [Await] waits for something that must happen.
//
// The end of a test ends everything that the test has started. Programs and processes need Linux.
package rig
