// Package status defines the JSON documents that describe a cluster: the output of "regent status
// --json" and of the micro service's verb status.
//
// It contains types, their conversion from machine.Status, and the words of "regent why" (why.go). Fields may be added, but never
// renamed or removed. Schema rises if a change breaks readers.
//
// Lists are sorted by name, so that two documents can be compared as text. Only an app's nodes are
// in order of priority; those of the same priority are sorted by name.
package status
