// Package upgrade runs the programs of all released versions, and then the present one on their data.
// Only the last release also runs beside the present one.
// Run it with "make upgrade". It needs git's history.
package upgrade
