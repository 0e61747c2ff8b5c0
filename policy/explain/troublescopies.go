package explain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What is wrong with the copies that regent makes?

// overdueSlack lets a copy take longer than a short "copy_every".
const overdueSlack = time.Minute

func (f *finder) copies(a *status.App) {
	for _, c := range a.Candidates {
		if t := copyTrouble(f.Document, a, c); t.Kind != "" {
			t.App, t.Node, t.Text = a.Name, c.Node, fmt.Sprintf("%s: %s", a.Name, t.Text)
			if c.Copy.Failure != "" {
				t.Advice = groupWords(f.Document, a, c) + t.Advice
			}
			f.add(t)
		}
		f.setAside(a, c)
	}
	f.blurredCopies(a)
}

// groupWords says what the failing copies of one member mean for its group. It is empty, or ends with a space.
func groupWords(d *status.Document, a *status.App, c status.Candidate) string {
	members := copiedWith(d, a)
	holdsBack := func(member *status.App) bool {
		r := member.Candidate(c.Node).Copy
		return r.FailsItself() && r.Failure != appdata.Shared
	}
	isBlurred := func(member *status.App) bool { return !member.Candidate(c.Node).Copy.Instant }
	switch {
	case len(members) < 2, c.Standing == status.StandingNoData:
		return ""
	case isMixed(d, a, c.Node):
		return fmt.Sprintf("The group can't fail over to %s, whose copies are from different moments. ", c.Node)
	case slices.ContainsFunc(members, holdsBack) && !slices.ContainsFunc(members, isBlurred):
		return fmt.Sprintf("%s keeps the last common instant of the group. ", c.Node)
	}
	return ""
}

// copyTrouble returns why a node has no recent copy, or can't give one. The Kind is empty if nothing is wrong.
func copyTrouble(d *status.Document, a *status.App, c status.Candidate) (t trouble.Trouble) {
	r := c.Copy
	switch {
	case !a.IsCopied(), d.FindNode(c.Node).State != status.NodeUp:
	case r.Failure == appdata.NoRsync:
		t = trouble.Quoting(trouble.NoRsync, fmt.Sprintf("%s can't copy the data: %s", c.Node, r.Error))
	case r.Failure == appdata.Full:
		t.Kind, t.Text = trouble.StandbyFull, fmt.Sprintf("%s is full: %s", c.Node, r.Error)
		t.Advice = "Free some space there. The node tries again by itself"
	case r.Failure == appdata.Shared:
		t.Kind, t.Text = trouble.CopyShared, fmt.Sprintf("%s gets no copies: %s", c.Node, r.Error)
		t.Advice = "Remove copy_every, or put all the data on each machine's own disk"
	case r.Failure == appdata.Packaged, r.Packages && r.Failure == "" && !awaitsFirstCopy(a, c):
		t.Kind, t.Text = trouble.CopyWaits, fmt.Sprintf("the copies to %s wait, because dpkg or rpm is at work there", c.Node)
		t.Advice = "They go on by themselves when it has ended"
		if c.Standing == status.StandingNoData || r.Failure != "" && isOverdue(d, a, c) {
			t.Kind, t.Advice = trouble.CopyOverdue, "See whether it hangs, or waits for an answer"
		}
	case r.OutOfStep:
		return outOfStepTrouble(d, a, c)
	case r.Failure != "":
		t = trouble.Quoting(trouble.CopyFails, fmt.Sprintf("the copies to %s fail: %s", c.Node, r.Error))
		t.Advice = toRepairCopies(t.Advice, c.Node)
		t.Implied = a.Candidate(a.Node).Copy.Failure == appdata.NoRsync
	case !c.HasCopyKey() && hasLookedAtData(c):
		t.Kind, t.Text = trouble.CopyKeyMissing, fmt.Sprintf("%s lacks the key copy_every, which other nodes have", c.Node)
		t.Advice = "Give all nodes the same file and version, and run: regent apply"
	case awaitsFirstCopy(a, c):
		t.Kind, t.Text = trouble.FirstCopy, fmt.Sprintf("%s can't take over until it has a usable copy of the data", c.Node)
		if progress := groupProgress(d, a, c.Node); progress.Running {
			t.Text += ": " + progressWords(progress)
		} else if r.Packages {
			t.Text += ": that copy waits for dpkg or rpm"
		}
		t.Advice = "regent makes that copy by itself. " + toWatch
	case r.Untried && a.Node != "" && c.Node != a.Node:
		t.Kind, t.Text = trouble.FirstCopy, fmt.Sprintf("%s can't take over until it has an instant of the database", c.Node)
		t.Advice = "regent makes that copy by itself. " + toWatch
	case r.RefusesBlur(): // blurredCopies names the cause
	case c.HasCopyKey() && a.State == status.AppRunning && a.CopyRound.ID == 0 && isOverdue(d, a, c):
		t.Kind, t.Text = trouble.CopyOverdue, fmt.Sprintf("the copy on %s is %s, but copy_every is %v", c.Node, trouble.Behind(Lag(c)), longestInterval(d, a))
		t.Advice = "Check the disks and the network, or raise copy_bandwidth or copy_every"
	}
	return t
}

// toRepairCopies completes the way out that a node has named, which may be empty.
func toRepairCopies(wayOut string, n node.Name) string {
	const byItself = "The node tries again by itself"
	if wayOut != "" {
		return wayOut + ". " + byItself
	}
	return fmt.Sprintf("%s. If this lasts, run: regent doctor --on %s", byItself, n)
}

// outOfStepTrouble is for a member whose own copy works. If that of another member fails, the whole group has that trouble.
// Otherwise nothing is broken, so the check fails only when the standby has fallen behind.
func outOfStepTrouble(d *status.Document, a *status.App, c status.Candidate) trouble.Trouble {
	for _, member := range copiedWith(d, a) {
		if theirs := member.Candidate(c.Node); theirs.Copy.FailsItself() {
			return copyTrouble(d, member, theirs)
		}
	}
	t := trouble.Trouble{
		Kind:   trouble.CopyWaits,
		Text:   fmt.Sprintf("the copies to %s wait, because the group is copied as one, and its members are out of step", c.Node),
		Advice: "That is normal while members start or stop. The node tries again by itself",
	}
	if c.Standing == status.StandingNoData || isOverdue(d, a, c) {
		t.Kind = trouble.CopyOverdue
		t.Advice = "See whether a member keeps restarting. If none does, check the disks and the network, or raise copy_bandwidth or copy_every"
	}
	return t
}

// groupProgress sums up the copies of a group to node n that are under way. The percentage is that of the slowest.
func groupProgress(d *status.Document, a *status.App, n node.Name) appdata.CopyReport {
	sum := appdata.CopyReport{Percent: 100}
	for _, member := range copiedWith(d, a) {
		if r := member.Candidate(n).Copy; r.Running {
			sum.Running = true
			sum.Bytes += r.Bytes
			sum.Percent = min(sum.Percent, r.Percent)
		}
	}
	return sum
}

// asideBytes sums up what node n has set aside of a group's data.
func asideBytes(d *status.Document, a *status.App, n node.Name) int64 {
	own := a.Candidate(n).Copy
	sum := own.AsideBytes
	for _, name := range a.Together {
		if member := d.FindApp(name); member != nil && name != a.Name && member.Candidate(n).Copy.AsideCrowds == own.AsideCrowds {
			sum += member.Candidate(n).Copy.AsideBytes
		}
	}
	return sum
}

func isOverdue(d *status.Document, a *status.App, c status.Candidate) bool {
	return Lag(c) > 2*longestInterval(d, a)+overdueSlack
}

// hasLookedAtData is false for a node that has just booted, and so has not told of its copies yet.
func hasLookedAtData(c status.Candidate) bool {
	return c.LagMS != nil || c.Standing == status.StandingNoData || c.Standing == status.StandingRuns
}

// longestInterval covers a whole group, as Candidate.Lag does.
func longestInterval(d *status.Document, a *status.App) (every time.Duration) {
	for _, member := range copiedWith(d, a) {
		for _, c := range member.Candidates {
			every = max(every, time.Duration(c.Copy.Every))
		}
	}
	return every
}

// copiesExplain reports whether a standby lacks the group's data because of a trouble of this file.
func copiesExplain(d *status.Document, a *status.App, c status.Candidate) bool {
	return c.Standing == status.StandingNoData && slices.ContainsFunc(copiedWith(d, a), func(member *status.App) bool {
		kind := copyTrouble(d, member, member.Candidate(c.Node)).Kind
		return kind != "" && kind != trouble.CopyShared
	})
}

func (f *finder) setAside(a *status.App, c status.Candidate) {
	if c.Copy.Aside == "" {
		return
	}
	t := trouble.Trouble{
		Kind: trouble.SetAside, App: a.Name, Node: c.Node,
		Text:   fmt.Sprintf("%s: %s has set aside files that the app's data lacks", a.Name, c.Node),
		Advice: "To list them, run: regent aside",
	}
	if c.Copy.AsideBytes > 0 {
		t.Text += fmt.Sprintf(" (%s)", appdata.SizeWords(asideBytes(f.Document, a, c.Node)))
	}
	if c.Copy.AsideCrowds {
		t.Kind = trouble.AsideCrowds
		t.Text += ", and the room on their disk is short"
		t.Advice = "Save what you need of them, and remove them, or free other space. " + t.Advice
	}
	f.add(t)
}

// blurredCopies adds at most one trouble. It names no node, because the cause is on the owner, and the standbys change with each move.
func (f *finder) blurredCopies(a *status.App) {
	standbyWith := func(is func(appdata.CopyReport) bool) (status.Candidate, bool) {
		for _, c := range a.Candidates {
			if is(c.Copy) && c.Copy.Failure != appdata.Shared {
				return c, true
			}
		}
		return status.Candidate{}, false
	}
	add := func(kind trouble.Kind, text, blur string) {
		cause, wayOut := splitBlur(blur)
		f.add(trouble.Trouble{Kind: kind, App: a.Name, Text: fmt.Sprintf("%s: %s: %s", a.Name, text, cause), Advice: wayOut})
	}
	if c, ok := standbyWith(func(r appdata.CopyReport) bool { return r.Undecided && !r.Untried }); ok {
		db := c.Copy.Database
		text := fmt.Sprintf("it can't fail over to %s, whose copy of the %s database (%s) is no instant", c.Node, db.Kind, db.Path)
		add(trouble.DatabaseCopies, text, c.Copy.Blur)
	} else if c, ok := standbyWith(appdata.CopyReport.KeepsOldInstant); ok {
		db := c.Copy.Database
		text := fmt.Sprintf("%s keeps an old instant of the %s database (%s), and gets no new one", c.Node, db.Kind, db.Path)
		if isMixed(f.Document, a, c.Node) {
			text = fmt.Sprintf("it can't fail over, because %s. That node keeps an old instant of the %s database (%s)", mixedWords(c.Node), db.Kind, db.Path)
		}
		add(trouble.DatabaseCopies, text, c.Copy.Blur)
	} else if c, ok := standbyWith(func(r appdata.CopyReport) bool { return r.Blur != "" && !r.Instant }); ok {
		add(trouble.CopyBlurred, fmt.Sprintf("the files of the copy on %s are from different moments", c.Node), c.Copy.Blur)
	} else if c, ok := standbyWith(func(r appdata.CopyReport) bool { return r.Tight != "" }); ok {
		cause, wayOut := splitBlur(c.Copy.Tight)
		f.add(trouble.Trouble{Kind: trouble.PauseTight, App: a.Name, Text: fmt.Sprintf("%s: %s", a.Name, cause), Advice: wayOut})
	}
}

// splitBlur cuts at the last sentence, because the name of a file may look like the end of one.
func splitBlur(blur string) (cause, wayOut string) {
	i := strings.LastIndex(blur, ". ")
	if i < 0 {
		return blur, "The node tries again by itself"
	}
	return blur[:i], blur[i+len(". "):]
}
