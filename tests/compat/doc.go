// Package compat checks that what was written for the first release still works: its Go programs, command lines and
// configuration files. It also checks the state that an app hands over, beside nodes of version 0.1.0.
//
// The tests take the old source from git's history. The files in testdata list what the first release offered, and
// never change.
package compat
