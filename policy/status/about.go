package status

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy/node"
)

// What is an app, and where do its standbys differ from its owner?

// WhatText returns words such as "unit nginx.service, address 10.0.0.9". It is empty if no node has told.
func (a *App) WhatText() string { return OneLine(strings.Join(a.What.Parts(), ", ")) }

// Difference is something that a standby has differently from the owner. That is no trouble: it is normal during an upgrade.
type Difference struct {
	Node node.Name `json:"node"`
	Name string    `json:"name"` // see standby.Fingerprint
}

// DifferenceText returns a sentence about one of the app's differences.
func (a *App) DifferenceText(d Difference) string {
	return OneLine(fmt.Sprintf("the %s on %s differs from that on %s", d.Name, d.Node, a.Node))
}

// DifferenceLines returns a sentence for each difference.
func (a *App) DifferenceLines() (lines []string) {
	for _, d := range a.Differences {
		lines = append(lines, a.DifferenceText(d))
	}
	return lines
}
