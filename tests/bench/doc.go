// Package bench measures regent beside Erlang/OTP and etcd, in one run on one host.
//
//	make bench         writes the tables of docs/measurements.md and tests/bench/results.md
//	make bench-run     writes only the tables about regent run
//	make bench-quick   fails if regent has become much slower than these tables say
//
// This measures one comparison, and writes nothing:
//
//	go test ./tests/bench -v -runs=4 -run TestCompare/takeover
//
// A failover begins with kill -9 of the process that runs the app. It ends when the app does its
// first step on another node: a Go callback, or the first instruction of a new process. All times
// come from the clock of the host.
package bench
