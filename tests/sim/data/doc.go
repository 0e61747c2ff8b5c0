// Package data simulates the directories of one app on three machines, with the real rule of policy/appdata.
//
// Owners crash at each step of a start. Copies run in any direction, disks are wiped (with or without the stamp) and swapped, each clock is wrong in
// its own way, and the store is lost or set back. The simulation knows what each directory really contains. It checks that
// no start lacks the work of an earlier owner or more than max_lag, and that the current data is never refused.
//
// A second simulation counts each write, with final stamps, shared directories and starts that are undone. A start may lose writes only
// if it has given up their holder, and must report them. A complete copy is never refused, and reports no loss.
//
//	go test ./tests/sim/data -seeds 100000
package data
