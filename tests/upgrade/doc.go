// Package upgrade runs the programs of all released versions, and then the present one on their data.
// Run it with "make upgrade". It needs git's history.
package upgrade
