package doctor

import (
	"fmt"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// standbys returns what makes a node a doubtful standby or owner, although it could start its apps.
func standbys(d *status.Document, n node.Name) (checks []Check) {
	name := "apps of " + string(n)
	for i := range d.Apps {
		a := &d.Apps[i]
		for _, difference := range a.Differences {
			if difference.Node == n && difference.Lacks {
				checks = append(checks, trouble(name, a.Name, a.DifferenceText(difference)))
			} else if difference.Node == n {
				checks = append(checks, warning(name, "unless an upgrade is under way, install the same on all machines", "app %s: %s", a.Name, a.DifferenceText(difference)))
			}
		}
		if r := a.Candidate(n).Rehearsal; r.Failed() && a.Node != n && (len(a.Together) == 0 || a.Together[0] == a.Name) {
			fix := fmt.Sprintf("fix the cause, then run: regent rehearse %s --on %s", a.Name, n)
			checks = append(checks, failed(name, fix, "app %s: the node has failed its rehearsal: %s", a.Name, status.OneLine(r.Failure)))
		}
		if len(a.Unreachable) > 0 && a.Node == n {
			checks = append(checks, failed(name, "check the firewall of machine "+n.Host(), "app %s: %s", a.Name, status.OneLine(status.NoConnection(a.Unreachable))))
		}
	}
	return checks
}
