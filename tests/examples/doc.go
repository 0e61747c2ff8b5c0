// Package examples runs the Go programs of the folder examples on three nodes, as their pages describe.
package examples
