// Package conformance runs the scenarios of tests/scenario on real nodes: on those of regent and,
// if it is installed, on those of Erlang/OTP. It compares what was seen with each other and with
// the machine in virtual time. All must do the same, except where a scenario names the rule by
// which they differ.
//
//	make conformance
//	go test ./tests/conformance -v -conformance='b2_*'
//
// The regent nodes are processes of the program in gonode. They are clients of one NATS server.
// Each scenario has its own cluster, and each node has its own connection, which the test can cut.
// The Erlang nodes run the module in the directory erlang.
package conformance
