package explain

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Restore is what happens to a group while its data goes back to a backup.
type Restore struct {
	App     policy.App
	Refusal string   // why it can't begin, with the way out
	Lines   []string // for the person who must agree

	Stops  bool       // the group must stop first
	Start  policy.App // the member through which it starts again; empty: it stays stopped
	Resets bool       // the node has given a member up, and would not start it
}

// restoreReason marks a stop that the same command will undo. If that command is killed, nobody does.
const restoreReason = "regent restore is under way"

// Stop returns the order that stops the group.
func (r Restore) Stop() Action {
	stop := Action{Verb: "stop", App: r.App, Group: true, Reason: restoreReason}
	if r.Start == "" {
		stop.Reason = "regent restore"
	}
	return stop
}

// awaitsRestore leaves out a job, which follows its app, and a member that was stopped before.
func awaitsRestore(d *status.Document, a *status.App) bool {
	isStopped := a.Order.Is(policy.OrderStop) && a.Order.Reason == restoreReason
	return isStopped && a.Follows == "" && !isHalted(d, a)
}

// RestoreOf previews a restore that node n takes. The next start is there.
func RestoreOf(d *status.Document, a *status.App, n node.Name) Restore {
	r := Restore{App: a.Name}
	members := appsWhere(d, a.Group(), func(*status.App) bool { return true })
	runs := appsWhere(d, members, func(b *status.App) bool { return b.ShouldRun() && !isHalted(d, b) })
	hasFailed := func(b *status.App) bool { return b.Candidate(n).Standing == status.StandingFailed }
	r.Stops = len(runs) > 0 || a.Node != ""
	r.Resets = len(appsWhere(d, members, hasFailed)) > 0
	switch {
	case !d.Quorum.OK:
		r.Refusal = "there is no quorum. See: regent status"
	case d.FindNode(n).Drained:
		r.Refusal = fmt.Sprintf("the restored data would be on %s, which is drained. Run first: regent undrain %[1]s", n)
	case a.Candidate(n).Standing == status.StandingDenied:
		r.Refusal = fmt.Sprintf("the restored data would be on %s, which may not run the app. Run first: regent permit %s true --on %[1]s", n, a.Name)
	}
	if len(runs) > 0 {
		r.Start = runs[0]
		if slices.Contains(runs, a.Name) {
			r.Start = a.Name
		}
		r.Lines = append(r.Lines, fmt.Sprintf("regent stops %s for that. The next start is on %s, and follows at once.", status.ListOf(runs), n))
	}
	if a.DataOn != "" && a.DataOn != n {
		r.Lines = append(r.Lines, fmt.Sprintf("%s has the present data, but does not answer. When it is back, it sets that data aside.", a.DataOn))
	}
	r.Lines = append(r.Lines, "Each file that differs from the backup is set aside. Data without copy_every, such as a mount, stays as it is.")
	return r
}
