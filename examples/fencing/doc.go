// Command fencing is an app that protects what it writes with its epoch. It
// writes a ledger into a JetStream stream, and at most one instance may write
// at a time. Suppose that a machine is paused and another node takes the app
// over. When the old instance continues, it does not know about the new
// instance. The server refuses its next write.
//
// The app is an ordinary program with the stock NATS client. Everything it needs from regent is in
// its environment. README.md says how to run it.
package main
