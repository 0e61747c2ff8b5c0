package requests

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// WhyNotAccept says why the data of a node can't be accepted now, or returns "". A job may have an owner whose runs are refused,
// and so may a member whose group runs on.
func WhyNotAccept(a *status.App, n node.Name) string {
	switch {
	case !slices.Contains(slices.Concat(a.Nodes...), n):
		return fmt.Sprintf("%s is not in the list of %s", n, a.Name)
	case a.IsOut() && a.Node != n:
		return fmt.Sprintf("the group of %s is on %s. To give the data there up, run first: regent stop %[1]s --group", a.Name, a.Node)
	case a.Node == n && a.Job == nil && !a.IsOut():
		return fmt.Sprintf("%s is %s on %s, so that data is the current one already", a.Name, a.State, n)
	case a.Node != "" && a.Node != n:
		return fmt.Sprintf("%s is %s on %s, with its current data. To give that data up, run first: regent stop %[1]s", a.Name, a.State, a.Node)
	case a.Cause == status.CauseProof:
		return fmt.Sprintf("%s may still run. See: regent why %[1]s", a.Name)
	case isBlocked(a): // the request is also a reset, which would lift a block
		return fmt.Sprintf("%s is blocked by a failed cleanup or unmount. Resolve that first. See: regent why %[1]s", a.Name)
	}
	return ""
}

// isBlocked reports whether a failed cleanup or unmount keeps the app from all nodes. The cause alone does not say so: an app
// also has it if the failure bars only one node, and no other is able.
func isBlocked(a *status.App) bool {
	return a.Cause == status.CauseCleanup && a.Fault.Blocks()
}

// AcceptedWith returns the members whose data an acceptance for the app covers. If its group runs on, that is the app alone:
// an acceptance that no start uses would hold the copies of the others up.
func AcceptedWith(a *status.App) []policy.App {
	if a.IsOut() {
		return []policy.App{a.Name}
	}
	return a.Group()
}
