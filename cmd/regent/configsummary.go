package main

// This file says what correct files mean, so that the user sees a forgotten key.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// appSummary is what "config check" says about an app.
type appSummary struct {
	App         policy.App       `json:"app"`
	Nodes       [][]node.Name    `json:"nodes,omitempty"` // best first, and equal nodes together; empty for a local app
	Data        []config.Storage `json:"data,omitempty"`
	CopyEveryMS int64            `json:"copy_every_ms,omitempty"` // 0: regent does not copy Data

	hasDisk, lacksUser bool
}

func summarize(cfg *config.Config) (all []appSummary) {
	for _, a := range cfg.Apps {
		s := appSummary{App: a.Name, Data: a.Data, hasDisk: len(a.Mounts) > 0, lacksUser: len(a.Command) > 0 && a.User == ""}
		if spec, distributed := cfg.Spec(a.Name); distributed {
			s.Nodes = spec.Groups
			s.CopyEveryMS = a.CopyEvery.Milliseconds()
		} else if !a.Defined() {
			continue // a part of another app, or the settings of one in Go
		}
		all = append(all, s)
	}
	return all
}

// namedMax keeps a line short. The JSON has all names.
const namedMax = 5

func (s appSummary) where() string {
	nodes := slices.Concat(s.Nodes...)
	if len(nodes) == 0 {
		return "one instance on each node"
	}
	return status.JoinFirst(nodes, namedMax, ", ")
}

func (s appSummary) copied() string {
	data := status.JoinFirst(s.Data, 3, ", ")
	switch {
	case s.CopyEveryMS > 0:
		return data + " every " + shortDuration(time.Duration(s.CopyEveryMS)*time.Millisecond)
	case len(s.Data) > 0:
		return "nothing (data has no copy_every)"
	case s.hasDisk:
		return "nothing (its disk moves)"
	}
	return "nothing"
}

// shortDuration writes 1m as people type it, and not as 1m0s.
func shortDuration(d time.Duration) string {
	text := d.String()
	if d%time.Minute == 0 {
		text = strings.TrimSuffix(text, "0s")
	}
	if d%time.Hour == 0 {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func summaryTable(apps []appSummary) string {
	if len(apps) == 0 {
		return ""
	}
	var rows [][]string
	var withoutUser []policy.App
	for _, s := range apps {
		rows = append(rows, []string{string(s.App), s.where(), s.copied()})
		if s.lacksUser {
			withoutUser = append(withoutUser, s.App)
		}
	}
	text := table("APP NODES COPIED", rows)
	if len(withoutUser) > 0 {
		text += fmt.Sprintf("Without the key user, a command runs as the node's user, normally root: %s\n", status.JoinFirst(withoutUser, namedMax, ", "))
	}
	return text
}
