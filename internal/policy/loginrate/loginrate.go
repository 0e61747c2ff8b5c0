// Package loginrate has the limits that a node sets for each login. Commands keep to them.
package loginrate

// Requests in one second.
const (
	Commands = 10 // with one verb
	Status   = 100
)
