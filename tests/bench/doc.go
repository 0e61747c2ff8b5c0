// Package bench measures how long a failover takes on one host. In the same run
// it measures what the parts cost: a compare-and-set on three servers, and the
// start of a process. If Erlang/OTP is installed, it measures the same there.
// The tests never fail because something is slow.
//
//	make bench
//	go test ./tests/bench -run TestFailover -v -failovers=20 [-write]
//
// A measurement begins with kill -9 of the process that runs the app. It ends when the app does its
// first step on another node: a Go callback, or the first instruction of a new process. All times
// come from the clock of the host.
package bench
