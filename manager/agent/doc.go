// Package agent runs the protocol (policy/machine).
//
// One goroutine owns the state machine. It takes events from the inbox, calls Step and performs the
// actions that Step returns. All decisions are made in Step:
//
//	inbox ─▶ Step(now, event) ─▶ perform ─▶ store, bus, runners, disk
//	  ▲                                        │
//	  └──────────── results as events ─────────┘
//
// Readers never wait for this loop, and never delay it: Status returns an immutable snapshot, which
// another goroutine makes.
//
// The node reaches NATS, processes and the disk through the interfaces in ports.go. Package agent
// imports none of their implementations.
//
// Time is CLOCK_BOOTTIME, which also counts while the machine is suspended. If the wall clock jumps
// ahead of it, this machine was paused while others continued. The node then stops its apps first,
// and asks the store afterwards.
package agent
