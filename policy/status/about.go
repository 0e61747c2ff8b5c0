package status

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy/node"
)

// What is an app, and where do its standbys differ from its owner?

// WhatText returns words such as "unit nginx.service, address 10.0.0.9". It is empty if no node has told.
func (a *App) WhatText() string { return OneLine(strings.Join(a.What.Parts(), ", ")) }

// Difference is something that a standby has differently from the owner. That is normal during an upgrade, unless the
// standby lacks the thing.
type Difference struct {
	Node  node.Name `json:"node"`
	Name  string    `json:"name"` // see standby.Fingerprint
	Lacks bool      `json:"lacks,omitempty"`
}

// DifferenceText returns a sentence about one of the app's differences.
func (a *App) DifferenceText(d Difference) string {
	if d.Lacks {
		return lackText(d.Node, []string{d.Name}) + ". " + a.toCopy()
	}
	return OneLine(fmt.Sprintf("the %s on %s differs from that on %s", d.Name, d.Node, a.Node))
}

func lackText(n node.Name, names []string) string {
	return OneLine(fmt.Sprintf("%s lacks the %s", n, JoinFirst(names, 5, ", the ")))
}

func (a *App) toCopy() string { return "Copy that from " + string(a.Node) }

// serviceLines returns a line for each service of a Compose project.
func (a *App) serviceLines() (lines []string) {
	for state := range strings.SplitSeq(a.Services, "; ") {
		if state != "" {
			lines = append(lines, "service "+OneLine(state))
		}
	}
	return lines
}
