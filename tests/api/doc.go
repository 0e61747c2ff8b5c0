// Package api tests that the Go API only grows: no exported name of a release is removed or changed. The
// promise covers every package that a program can import, except those in tests and examples.
//
// This is a module of its own, so that apidiff does not choose the versions of regent's libraries. Run:
//
//	go -C tests/api test -count=1
package api
