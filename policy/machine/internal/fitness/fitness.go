// Package fitness knows whether one app is fit to run on this node. Each file has one reason why it may not be:
//
//   - failure.go: the app has failed here. Only that file sets and clears this mark.
//   - expiry.go: it has failed here earlier, and has run well elsewhere since.
//   - problem.go: the node has found that a start would fail, or has not found out yet.
//   - eligibility.go: the check "eligible" does not pass.
//   - reach.go: clients could not reach the app's addresses here.
//   - cleanup.go: the cleanup of the last instance has failed.
package fitness

// State is the fitness of one app. The zero value knows of no obstacle. A copy shares nothing with its original.
type State struct {
	failure     failure
	expiry      expiry
	recalled    bool // see FirstRecall
	problem     problem
	awaited     string // see Await
	eligibility eligibility
	reach       reach
	cleanup     cleanup
}
