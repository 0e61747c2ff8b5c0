// Package conformance runs the scenarios of tests/internal/scenario on real regent
// nodes, on Erlang/OTP nodes (if installed), and on regent's state machine in
// simulated time. All must do the same, except where a scenario names the rule
// by which they differ.
//
//	make conformance
//	go test ./tests/conformance -v -conformance='b2_*'
//
// The regent nodes are processes of the program in gonode. They are clients of one NATS server.
// Each scenario has its own cluster, and each node has its own connection, which the test can cut.
// The Erlang nodes run the module in the directory erlang.
package conformance
