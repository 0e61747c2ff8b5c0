package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// pastText says when the app last ran on a standby, and how its rehearsal has ended. It is empty if nothing is known.
func pastText(d *status.Document, a *status.App, c status.Candidate) string {
	var ran, rehearsed string
	isOwner := c.Node == a.Node
	last, never, since := "the app last ran there at ", "the app has never run there", "the app has not run there since at least "
	if a.Job != nil {
		last, never, since = "it last owned the job at ", "it has never owned the job", "it has not owned the job since at least "
	}
	switch {
	case isOwner:
		return ""
	case c.FailedAt != 0 && c.Standing != status.StandingFailed && (c.Rehearsal == nil || c.Rehearsal.At < c.FailedAt):
		ran = fmt.Sprintf("the app failed there at %s, and has not been tried there since", d.TimeText(c.FailedAt))
	case c.LastRan != 0:
		ran = last + d.TimeText(c.LastRan)
	case c.NeverRan && a.RunsKnownSince != 0:
		ran = since + d.TimeText(a.RunsKnownSince)
	case c.NeverRan:
		ran = never
	}
	if r := c.Rehearsal; r.Failed() {
		rehearsed = fmt.Sprintf("it has failed its rehearsal at %s", d.TimeText(r.At))
	} else if r != nil {
		rehearsed = fmt.Sprintf("it has passed a rehearsal at %s", d.TimeText(r.At))
	}
	if ran != "" && rehearsed != "" {
		return ran + "; " + rehearsed
	}
	return cmp.Or(ran, rehearsed)
}

// RepeatsRehearsal reports whether the node's standing says only what the result of its rehearsal says.
func RepeatsRehearsal(c status.Candidate) bool {
	return c.Standing == status.StandingFailed && c.Rehearsal.Failed() && strings.HasPrefix(status.OneLine(c.Error), c.Rehearsal.Failure[:min(len(c.Rehearsal.Failure), 200)])
}

const portTakenWords = "another program has a port of the app there"

// isPortTaken covers the app's whole group.
func isPortTaken(d *status.Document, a *status.App, on node.Name) bool {
	return slices.ContainsFunc(d.FindNode(on).Remarks, func(r status.Remark) bool {
		return r.Kind == trouble.PortTaken && slices.Contains(a.Group(), r.App)
	})
}
