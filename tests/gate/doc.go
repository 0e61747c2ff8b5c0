// Package gate tests two scripts. The Makefile runs all tests of whole systems through run.
// With rest, a step of CI leaves out the tests that an earlier step has finished. The program in skips finds those that no step has finished.
package gate
