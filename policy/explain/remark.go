package explain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// isHistory reports whether the remark only tells what has happened, or what an operator has done.
func isHistory(r status.Remark) bool { return !r.IsTrouble() || r.Kind == trouble.Unreleased }

// subjectOf returns what the remark is about.
func subjectOf(r status.Remark) string {
	if r.Kind == trouble.Unreleased {
		return "systemd"
	}
	return cmp.Or(string(r.App), "regent")
}

// RemarkLines returns a sentence for each remark that fits. Nodes that say the same share one sentence.
func RemarkLines(d *status.Document, fits func(status.Node, status.Remark) bool) (lines []string) {
	for _, n := range d.Nodes {
		for _, r := range n.Remarks {
			nodes := d.NodesWhere(func(other status.Node) bool {
				return slices.ContainsFunc(other.Remarks, func(o status.Remark) bool { return o.App == r.App && o.Text == r.Text && fits(other, o) })
			})
			if cmp.Or(nodes...) != n.Name {
				continue
			}
			where := status.Join(nodes, ", ")
			if !r.IsTrouble() {
				where += " at " + d.TimeText(r.Time)
			}
			lines = append(lines, status.OneLine(fmt.Sprintf("%s on %s: %s", subjectOf(r), where, r.Text)))
		}
	}
	return lines
}

// openServer covers a cluster that has only candidates of "regent run", and so no node that could make the remark.
func (f *finder) openServer() {
	if f.OpenServer {
		f.add(trouble.ServerIsOpen)
	}
}
