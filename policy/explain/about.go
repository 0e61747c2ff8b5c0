package explain

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// What is an app, and where do its standbys differ from its owner?

// WhatText returns words such as "unit nginx.service, address 10.0.0.9". It is empty if no node has told.
func WhatText(a *status.App) string { return status.OneLine(strings.Join(a.What.Parts(), ", ")) }

// DifferenceText returns a sentence about one of the app's differences.
func DifferenceText(a *status.App, d status.Difference) string {
	if d.Lacks {
		return lackText(d.Node, []string{d.Name}) + ". " + toCopy(a)
	}
	return status.OneLine(fmt.Sprintf("the %s on %s differs from that on %s", d.Name, d.Node, a.Node))
}

func lackText(n node.Name, names []string) string {
	return status.OneLine(fmt.Sprintf("%s lacks the %s", n, status.JoinFirst(names, 5, ", the ")))
}

func toCopy(a *status.App) string { return "Copy that from " + string(a.Node) }

// serviceLines returns a line for each service of a Compose project.
func serviceLines(a *status.App) (lines []string) {
	for state := range strings.SplitSeq(a.Services, "; ") {
		if state != "" {
			lines = append(lines, "service "+status.OneLine(state))
		}
	}
	return lines
}
