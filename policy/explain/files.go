package explain

import (
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// isMistake reports whether the problem can't be intended. Clients lose an app whose address differs on the next node,
// and nothing protects a directory that only some nodes name.
func isMistake(p status.FileProblem) bool {
	return p.RestartFails || p.Unapplied || p.Kind == status.MissedApply || slices.ContainsFunc(p.Keys, func(key string) bool { return status.AppOfSharedKey(key) != key })
}

// MayReturnTo reports whether the app runs elsewhere only because it has failed on node n. A reload that changes
// the app there ends that failure, so the app may move back.
func MayReturnTo(a *status.App, n node.Name) bool {
	failed := slices.ContainsFunc(a.Candidates, func(c status.Candidate) bool { return c.Node == n && c.HasFailed() })
	return failed && a.State == status.AppRunning && a.Rank(n) < a.Rank(a.Node)
}
