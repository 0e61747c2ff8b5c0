// Package singleton simulates the candidates of one singleton in virtual time. It runs the real policy/candidate.
// One number, the seed, determines the candidates and all faults. The faults stay within the assumptions of
// docs/dev/singleton.md.
//
//	go test ./tests/sim/singleton                         a few seconds
//	go test ./tests/sim/singleton -from=17 -seeds=1 -log  replay one seed, and print each step
package singleton
