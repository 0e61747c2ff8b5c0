package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// copiedWith returns the apps of a's group whose data regent copies.
func copiedWith(d *status.Document, a *status.App) (copied []*status.App) {
	for _, name := range a.Group() {
		member := a
		if name != a.Name {
			member = d.FindApp(name)
		}
		if member != nil && member.IsCopied() {
			copied = append(copied, member)
		}
	}
	return copied
}

// Copier says who copies the data that moves with an app.
func Copier(d *status.Document, a *status.App) trouble.Copier {
	if len(copiedWith(d, a)) > 0 || slices.ContainsFunc(followersOf(d, a), (*status.App).IsCopied) {
		return trouble.ByRegent
	}
	return trouble.ByUser
}

func progressWords(r appdata.CopyReport) string {
	return fmt.Sprintf("%d %%, %s so far", r.Percent, appdata.SizeWords(r.Bytes))
}

// copyLines says how old the copies are, and what is under way.
func copyLines(a *status.App) (lines []string) {
	if !a.IsCopied() {
		return nil
	}
	switch {
	case a.CopyRound.Last:
		lines = append(lines, "it has stopped, and waits for the last copy of its data")
	case a.CopyRound.ID != 0 && a.State != status.AppStopping:
		lines = append(lines, "a move waits for a copy of its data, and the app runs on until then")
	}
	var ages []string
	for _, c := range a.Candidates {
		if c.CopyAgeMS > 0 {
			age := time.Duration(c.CopyAgeMS) * time.Millisecond
			ages = append(ages, fmt.Sprintf("the copy on %s is %v old", c.Node, age.Round(time.Second)))
		}
		if c.Copy.Running && !awaitsFirstCopy(a, c) {
			lines = append(lines, fmt.Sprintf("a copy to %s is under way: %s", c.Node, progressWords(c.Copy)))
		}
		if c.Copy.Rests && c.Copy.Failure == "" && c.Node != a.Node {
			lines = append(lines, fmt.Sprintf("the last copy of a move to %s has failed, so drains and failbacks wait a while. "+
				"To try at once, run: regent takeover %s --to %[1]s", c.Node, a.Name))
		}
	}
	complete := a.NodesWhere(func(c status.Candidate) bool { return c.Copy.Made != 0 && c.Standing != status.StandingNoData })
	if a.CopiesAreComplete() && len(complete) > 0 {
		lines = append(lines, "the copy of its data is complete on "+status.Join(complete, ", "))
	}
	if len(ages) > 0 {
		lines = append(lines, status.Join(ages, ", "))
	}
	if pause := lastCopyPause(a); pause > 0 && !a.CopiesAreComplete() {
		lines = append(lines, fmt.Sprintf("its last pause for a copy took %v", max(pause.Round(time.Millisecond), time.Millisecond)))
	}
	return lines
}

// lastCopyPause asks the standby with the newest copy.
func lastCopyPause(a *status.App) time.Duration {
	var newest appdata.CopyReport
	for _, c := range a.Candidates {
		if c.Copy.Pause > 0 && c.Copy.Made >= newest.Made {
			newest = c.Copy
		}
	}
	return time.Duration(newest.Pause)
}

// awaitsFirstCopy reports whether a standby has no usable data, but is about to get it.
func awaitsFirstCopy(a *status.App, c status.Candidate) bool {
	bothWork := appdata.Works(c.Copy) && appdata.Works(a.Candidate(a.Node).Copy)
	return bothWork && c.Standing == status.StandingNoData && (c.Copy.Made == 0 || c.Copy.Running)
}

// adviceWithCopies never asks for a copy by hand. While the app runs, it does not offer to accept other data either.
func adviceWithCopies(a *status.App, c status.Candidate) string {
	advice := candidateAdvice(c)
	switch {
	case advice != standingWords[status.StandingNoData].command:
		return advice
	case a.Node != "":
		return "It gets the data with the next copy"
	}
	return "It gets a copy when the node with the data is up. To use what it has, run: regent accept {app} --on {node}"
}

// heldDatabase returns the kind of the database that keeps a group from failing over to node n, or "".
func heldDatabase(d *status.Document, a *status.App, n node.Name) string {
	for _, member := range copiedWith(d, a) {
		if r := member.Candidate(n).Copy; r.Waits && r.Database.Kind != "" && !member.CopiesAreComplete() {
			return r.Database.Kind
		}
	}
	return ""
}

// isMixed reports whether node n has the members of a group from different moments, and no copy is about to change that.
// While the copies work, that is so only for the short time between two commits.
func isMixed(d *status.Document, a *status.App, n node.Name) bool {
	var copies []appdata.CopyReport
	lasts := a.Node == "" || d.FindNode(a.Node).State != status.NodeUp
	for _, member := range copiedWith(d, a) {
		r := member.Candidate(n).Copy
		copies = append(copies, r)
		lasts = lasts || r.FailsItself() || r.RefusesBlur()
	}
	return lasts && appdata.AreMixed(copies)
}

// mixedWords is for a group that isMixed on node n.
func mixedWords(n node.Name) string {
	return fmt.Sprintf("the copies of its group on %s are from different moments", n)
}

// waitsOn reports whether only an operator may start a group on the copies of node n.
func waitsOn(d *status.Document, a *status.App, n node.Name) bool {
	return heldDatabase(d, a, n) != "" || isMixed(d, a, n)
}

// whyItWaits is for a group that waitsOn node n.
func whyItWaits(d *status.Document, a *status.App, n node.Name) string {
	if heldDatabase(d, a, n) == "" {
		return mixedWords(n)
	}
	for _, member := range copiedWith(d, a) {
		if r := member.Candidate(n).Copy; r.Database.Kind != "" && !r.Instant {
			return trouble.MayNotOpen(r.Database.Kind)
		}
	}
	return "it has a database, and the key database_copies: wait"
}

// copyAgeMS returns the age of the oldest copy of a group on node n.
func copyAgeMS(d *status.Document, a *status.App, n node.Name) (age int64) {
	for _, member := range copiedWith(d, a) {
		age = max(age, member.Candidate(n).CopyAgeMS)
	}
	return age
}

// copyToOffer is like bestIncomplete, but prefers the newest copy while the app waits for its data.
func copyToOffer(d *status.Document, a *status.App) node.Name {
	best := bestIncomplete(a)
	for _, c := range a.Candidates {
		age, held := copyAgeMS(d, a, c.Node), waitsOn(d, a, c.Node)
		isBetter := age > 0 && age < copyAgeMS(d, a, best)
		if held != waitsOn(d, a, best) {
			isBetter = !held
		}
		if c.Standing == status.StandingIncomplete && isBetter {
			best = c.Node
		}
	}
	return best
}

// withOlderCopies returns the standbys that would leave a failover to one with a newer copy. A copy on which the app would wait comes last.
func withOlderCopies(d *status.Document, a *status.App, without []node.Name) []node.Name {
	if a.CopiesAreComplete() {
		return nil
	}
	made := map[node.Name]policy.Time{} // the nodes also compare sums
	var newest policy.Time
	ready := status.Except(a.NodesWhere(isReady), without)
	free := slices.DeleteFunc(slices.Clone(ready), func(n node.Name) bool { return waitsOn(d, a, n) })
	if len(free) == 0 {
		free = ready
	}
	for _, n := range free {
		for _, member := range copiedWith(d, a) {
			copied := member.Candidate(n).Copy
			if a.Candidate(n).Differs && copied.Made != 0 {
				copied.Made = copied.Made.Add(-time.Duration(copied.Handicap()))
			}
			made[n] += copied.Made
		}
		newest = max(newest, made[n])
	}
	return slices.DeleteFunc(ready, func(n node.Name) bool { return made[n] == newest || n == a.DataOn })
}
