package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// Words and forecasts about the copies that regent makes for the key "copy_every".

// AddCopyAges sets Candidate.CopyAgeMS. Call it after AddJobs.
func (d *Document) AddCopyAges(now policy.Time) {
	for i := range d.Apps {
		a := &d.Apps[i]
		if !a.isCopied() || a.copiesAreComplete() {
			continue
		}
		a.Candidates = slices.Clone(a.Candidates)
		for j, c := range a.Candidates {
			if c.Copy.Made != 0 && c.Node != a.Node && c.Copy.Failure != appdata.Shared {
				age := max(now.Sub(c.Copy.Made), time.Millisecond) // the clocks may differ
				a.Candidates[j].CopyAgeMS = age.Milliseconds()
			}
		}
	}
}

func (c Candidate) hasCopyKey() bool { return c.Copy.Every > 0 }

func (a *App) isCopied() bool { return slices.ContainsFunc(a.Candidates, Candidate.hasCopyKey) }

// copiesAreComplete reports whether the app writes nothing, and no copy lacks a write. Such copies don't age, and their databases are closed.
func (a *App) copiesAreComplete() bool { return a.DataOn == "" && (a.Node == "" || a.isBetweenRuns()) }

// copiedWith returns the apps of a's group whose data regent copies.
func (d *Document) copiedWith(a *App) (copied []*App) {
	for _, name := range a.group() {
		member := a
		if name != a.Name {
			member = d.FindApp(name)
		}
		if member != nil && member.isCopied() {
			copied = append(copied, member)
		}
	}
	return copied
}

// Copier says who copies the data that moves with an app.
func (d *Document) Copier(a *App) trouble.Copier {
	if len(d.copiedWith(a)) > 0 || slices.ContainsFunc(d.followersOf(a), (*App).isCopied) {
		return trouble.ByRegent
	}
	return trouble.ByUser
}

func progressWords(r appdata.CopyReport) string {
	return fmt.Sprintf("%d %%, %.1f MB so far", r.Percent, float64(r.Bytes)/1e6)
}

// copyLines says how old the copies are, and what is under way.
func (a *App) copyLines() (lines []string) {
	if !a.isCopied() {
		return nil
	}
	switch {
	case a.CopyRound.Last:
		lines = append(lines, "it has stopped, and waits for the last copy of its data")
	case a.CopyRound.ID != 0:
		lines = append(lines, "a move waits for a copy of its data, and the app runs on until then")
	}
	var ages []string
	for _, c := range a.Candidates {
		if c.CopyAgeMS > 0 {
			age := time.Duration(c.CopyAgeMS) * time.Millisecond
			ages = append(ages, fmt.Sprintf("the copy on %s is %v old", c.Node, age.Round(time.Second)))
		}
		if c.Copy.Running && !a.awaitsFirstCopy(c) {
			lines = append(lines, fmt.Sprintf("a copy to %s is under way: %s", c.Node, progressWords(c.Copy)))
		}
		if c.Copy.Rests && c.Copy.Failure == "" && c.Node != a.Node {
			lines = append(lines, fmt.Sprintf("the last copy of a move to %s has failed, so drains and failbacks wait a while. "+
				"To try at once, run: regent takeover %s --to %[1]s", c.Node, a.Name))
		}
	}
	complete := a.nodesWhere(func(c Candidate) bool { return c.Copy.Made != 0 && c.Standing != StandingNoData })
	if a.copiesAreComplete() && len(complete) > 0 {
		lines = append(lines, "the copy of its data is complete on "+Join(complete, ", "))
	}
	if len(ages) > 0 {
		lines = append(lines, Join(ages, ", "))
	}
	if pause := a.lastCopyPause(); pause > 0 && !a.copiesAreComplete() {
		lines = append(lines, fmt.Sprintf("its last pause for a copy took %v", max(pause.Round(time.Millisecond), time.Millisecond)))
	}
	return lines
}

// lastCopyPause asks the standby with the newest copy.
func (a *App) lastCopyPause() time.Duration {
	var newest appdata.CopyReport
	for _, c := range a.Candidates {
		if c.Copy.Pause > 0 && c.Copy.Made >= newest.Made {
			newest = c.Copy
		}
	}
	return time.Duration(newest.Pause)
}

// awaitsFirstCopy reports whether a standby has no usable data, but is about to get it.
func (a *App) awaitsFirstCopy(c Candidate) bool {
	bothWork := appdata.Works(c.Copy) && appdata.Works(a.Candidate(a.Node).Copy)
	return bothWork && c.Standing == StandingNoData && (c.Copy.Made == 0 || c.Copy.Running)
}

// adviceWithCopies never asks for a copy by hand. While the app runs, it does not offer to accept other data either.
func (a *App) adviceWithCopies(c Candidate) string {
	advice := c.advice()
	switch {
	case advice != standingWords[StandingNoData].command:
		return advice
	case a.Node != "":
		return "It gets the data with the next copy"
	}
	return "It gets a copy when the node with the data is up. To use what it has, run: regent accept {app} --on {node}"
}

// heldDatabase returns the kind of the database that keeps a group from failing over to node n, or "".
func (d *Document) heldDatabase(a *App, n node.Name) string {
	for _, member := range d.copiedWith(a) {
		if r := member.Candidate(n).Copy; r.Waits && r.Database.Kind != "" && !member.copiesAreComplete() {
			return r.Database.Kind
		}
	}
	return ""
}

// whyDatabaseWaits is for a group with a heldDatabase on node n.
func (d *Document) whyDatabaseWaits(a *App, n node.Name) string {
	for _, member := range d.copiedWith(a) {
		if r := member.Candidate(n).Copy; r.Database.Kind != "" && !r.Instant {
			return trouble.MayNotOpen(r.Database.Kind)
		}
	}
	return "it has a database, and the key database_copies: wait"
}

// copyAgeMS returns the age of the oldest copy of a group on node n.
func (d *Document) copyAgeMS(a *App, n node.Name) (age int64) {
	for _, member := range d.copiedWith(a) {
		age = max(age, member.Candidate(n).CopyAgeMS)
	}
	return age
}

// copyToOffer is like bestIncomplete, but prefers the newest copy while the app waits for its data.
func (d *Document) copyToOffer(a *App) node.Name {
	best := a.bestIncomplete()
	for _, c := range a.Candidates {
		age, held := d.copyAgeMS(a, c.Node), d.heldDatabase(a, c.Node) != ""
		isBetter := age > 0 && age < d.copyAgeMS(a, best)
		if held != (d.heldDatabase(a, best) != "") {
			isBetter = !held
		}
		if c.Standing == StandingIncomplete && isBetter {
			best = c.Node
		}
	}
	return best
}

// withOlderCopies returns the standbys that would leave a failover to one with a newer copy. A copy on which the app would wait comes last.
func (d *Document) withOlderCopies(a *App, without []node.Name) []node.Name {
	if a.copiesAreComplete() {
		return nil
	}
	made := map[node.Name]policy.Time{} // the nodes also compare sums
	var newest policy.Time
	ready := except(a.nodesWhere(Candidate.isReady), without)
	free := slices.DeleteFunc(slices.Clone(ready), func(n node.Name) bool { return d.heldDatabase(a, n) != "" })
	if len(free) == 0 {
		free = ready
	}
	for _, n := range free {
		for _, member := range d.copiedWith(a) {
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
