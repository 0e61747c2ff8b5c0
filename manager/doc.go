// Package manager runs a regent node, for cmd/regent and for your own Go program.
//
// Most programs need no other package:
//
//	manager.Main() // must be the first call in main: the node starts copies of this program
//	cfg, err := manager.LoadConfig("cluster.yaml")
//	…
//	n, err := manager.New(manager.Options{
//		Name:   "node1@host1",
//		Config: cfg,
//		Cookie: cookie,
//		Apps:   map[string]func() manager.Application{"myapp": newMyApp},
//		Start:  []manager.StartRequest{{App: "myapp"}},
//	})
//	…
//	exit := n.Run(ctx) // until ctx ends
//
// Three such programs with the same configuration and cookie form a cluster, and myapp runs on
// exactly one of them. Voters run a NATS server inside, and the nodes agree through JetStream. See
// examples/embedded for a whole program.
//
// A program can also start and move apps itself. It waits for Connected first, then calls StartApp,
// StopApp, Takeover, Permit, Load and so on. These are the calls of OTP's application module;
// docs/erlang/semantics.md has a table. ApplyConfig and LoadDistributed change the specification of a
// running cluster.
//
// After a pause of its machine, an old instance of an app may still run for a moment. The database
// or service that the app writes to can refuse it by its epoch: see docs/fencing.md. Start.NATS
// lets an app use the cluster's NATS for this, with its own rights.
//
// Programs on different nodes talk through Node.Processes: Erlang's processes and messages, see
// package bus/proc. They have no influence on where apps run.
//
// regent promises that at most one instance of each app runs in the whole cluster, through crashes,
// pauses and partitions. This needs clocks that run at the same rate, to one in a thousand. regent
// does not promise that an instance always runs. Without a majority of voters, nothing starts, and
// running apps are stopped at their deadline.
//
// Below cmd, only this package imports all the others: the protocol (policy/machine) in its loop
// (manager/agent), bus, kv, embedded and manager/run.
package manager
