// Package explain (not for users) says what a status means for people: what is wrong (troubles.go), why an app runs
// where it does (why.go), what would happen without a node (forecast.go), and what a command would do (action.go).
// The command line, the page and "regent top" print these answers.
package explain
