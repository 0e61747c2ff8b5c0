package appdata

import (
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Before the first stamp, no record says which machine has the app's real files. The order of the list must not choose
// between two that may have them. But a standby with a fresh package has files too, and those need no question.

// Content describes the directories of an app on one node, before the first stamp.
type Content struct {
	Known   bool        `json:"known,omitempty"`
	Bytes   int64       `json:"bytes,omitempty"` // these four are for people
	Files   int         `json:"files,omitempty"`
	Changed policy.Time `json:"changed,omitempty"`
	More    bool        `json:"more,omitempty"` // the node has not counted all files

	Own      Part `json:"own,omitzero"`        // where no package puts files
	HasState bool `json:"has_state,omitempty"` // Own has more than a program and its settings
	Service  Part `json:"service,omitzero"`    // where a package prepares the state of its service
	Settings Part `json:"settings,omitzero"`   // in /etc, without the files that are as a package has brought them
}

// Part describes some files, without logs, locks and a web server's welcome page.
type Part struct {
	Bytes int64  `json:"bytes,omitempty"`
	Pages int    `json:"pages,omitempty"` // counts the files that have at least PageSize, as each table of a database has
	Sum   uint32 `json:"sum,omitempty"`   // of their names and contents
}

// Offered is the Content of one node.
type Offered struct {
	Node node.Name
	Content
}

// PageSize is in bytes.
const PageSize = 4096

// Two fresh installations differ a little, because they have other host names, and have run for different times.
const (
	freshShare = 50       // by one part in so many,
	freshMax   = 64 << 10 // but by at most so many bytes,
	freshMin   = 8        // and by at least so many

	packageMax = 256 << 20 // bytes; MySQL 8 makes the largest empty database, with about 200 MB
	staleAfter = time.Hour // data that has rested so much longer than another machine's may be an old copy
)

// Rivals returns the nodes that may have the real files, if the app started on those of chosen.
func Rivals(chosen Offered, others []Offered) (rivals []node.Name) {
	others = slices.DeleteFunc(slices.Clone(others), func(o Offered) bool { return !o.Known || o.Node == chosen.Node })
	for _, o := range others {
		differs := func(theirs, ours Part) bool { return theirs.Bytes > 0 && (theirs != ours || o.More) }
		service := func(c Content) Part { return c.Service }
		settings := func(c Content) Part { return c.Settings }
		switch {
		case differs(o.Own, chosen.Own) && (o.HasState || !chosen.HasState):
		case differs(o.Service, chosen.Service) && !looksFresh(o, chosen, others, service):
		case differs(o.Settings, chosen.Settings) && !hasTwin(o, others, settings) && !looksFresh(o, chosen, others, settings):
		default:
			continue
		}
		rivals = append(rivals, o.Node)
	}
	return rivals
}

// looksFresh takes the smallest of all machines for what the package makes.
func looksFresh(o, chosen Offered, others []Offered, part func(Content) Part) bool {
	theirs, ours := part(o.Content), part(chosen.Content)
	least := ours
	for _, each := range others {
		if part(each.Content).Bytes < least.Bytes {
			least = part(each.Content)
		}
	}
	switch {
	case theirs.Bytes > packageMax || o.More || theirs.Bytes >= ours.Bytes+PageSize:
		return false
	case !isNear(theirs, least): // some services fill their directory by themselves, as Prometheus does, but far less than real use
		return theirs.Bytes <= 3*least.Bytes && 10*(theirs.Bytes-least.Bytes) <= ours.Bytes-least.Bytes
	}
	// One machine alone is the smallest in any case.
	return isNear(theirs, ours) || hasTwin(o, others, part) || o.Changed.Sub(chosen.Changed) < staleAfter
}

func hasTwin(o Offered, others []Offered, part func(Content) Part) bool {
	return slices.ContainsFunc(others, func(third Offered) bool {
		return third.Node != o.Node && isNear(part(third.Content), part(o.Content))
	})
}

func isNear(a, b Part) bool {
	less, more := min(a.Bytes, b.Bytes), max(a.Bytes, b.Bytes)
	return a.Pages == b.Pages && more-less <= max(min(less/freshShare, freshMax), freshMin)
}

// Describe returns the size and the date. timeText() knows the reader's zone.
func (c Content) Describe(timeText func(policy.Time) string) string {
	if c.Files == 0 {
		return "no files"
	}
	files := fmt.Sprintf("%d files", c.Files)
	if c.Files == 1 {
		files = "1 file"
	}
	text := fmt.Sprintf("%s in %s, last changed at %s", SizeWords(c.Bytes), files, timeText(c.Changed))
	if c.More {
		return "at least " + text
	}
	return text
}

// amongFirst is the part of Among for a node whose data has no stamp yet.
func (r Report) amongFirst(peers []Peer) (State, string) {
	var others []Offered
	for _, p := range peers {
		if p.State == Pending {
			return Pending, ""
		}
		others = append(others, Offered{p.Node, p.First})
	}
	rivals := Rivals(Offered{Content: r.First}, others)
	i := slices.IndexFunc(others, func(o Offered) bool { return slices.Contains(rivals, o.Node) })
	if i < 0 {
		return Fit, ""
	}
	inUTC := func(t policy.Time) string { return t.Format(timeFormat) }
	return Unfit, fmt.Sprintf("%s may have the real files: it has %s. This node has %s", others[i].Node, others[i].Describe(inUTC), r.First.Describe(inUTC))
}
