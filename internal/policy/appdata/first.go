package appdata

import (
	"fmt"
	"slices"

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
	Sum   uint32 `json:"sum,omitempty"` // of their names and contents
}

// Offered is the Content of one node.
type Offered struct {
	Node node.Name
	Content
}

// Two fresh installations differ a little, because they have other host names, and have run for different times.
const (
	freshShare = 50 // by one part in so many
	freshBytes = 8  // plus this
	emptyDump  = 96 // a service that has stopped once may leave so many bytes that say nothing, as Redis does
)

// Rivals returns the nodes that may have the real files, if the app started on those of chosen.
func Rivals(chosen Offered, others []Offered) (rivals []node.Name) {
	others = slices.DeleteFunc(slices.Clone(others), func(o Offered) bool { return !o.Known || o.Node == chosen.Node })
	for _, o := range others {
		differs := func(theirs, ours Part) bool { return theirs.Bytes > 0 && (theirs != ours || o.More) }
		isTwin := func(third Offered) bool {
			return third.Node != o.Node && isNear(third.Settings.Bytes, o.Settings.Bytes)
		}
		switch {
		case differs(o.Own, chosen.Own) && (o.HasState || !chosen.HasState):
		case differs(o.Service, chosen.Service) && !looksFresh(o, chosen, others, func(c Content) Part { return c.Service }):
		case differs(o.Settings, chosen.Settings) && !slices.ContainsFunc(others, isTwin) && !looksFresh(o, chosen, others, func(c Content) Part { return c.Settings }):
		default:
			continue
		}
		rivals = append(rivals, o.Node)
	}
	return rivals
}

// looksFresh takes the smallest of all machines for what the package makes.
func looksFresh(o, chosen Offered, others []Offered, part func(Content) Part) bool {
	theirs, ours := part(o.Content).Bytes, part(chosen.Content).Bytes
	least := ours
	for _, each := range others {
		least = min(least, part(each.Content).Bytes)
	}
	// Some services fill their directory by themselves, as Prometheus does. That is little beside the data of real use.
	hasOnlyIdled := theirs <= 3*least && 10*(theirs-least) <= ours-least
	return theirs <= emptyDump || isNear(theirs, least) || hasOnlyIdled
}

func isNear(a, b int64) bool { return max(a, b)-min(a, b) <= min(a, b)/freshShare+freshBytes }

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
