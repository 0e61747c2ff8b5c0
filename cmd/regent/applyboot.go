package main

// This file shows what the nodes say about their next boot, and the warnings about the file.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// untried returns, for each node, what it could not try. An address of a voter that only waits for that voter's restart counts as tried.
func untried(checks []checkedNode) [][]string {
	var coming []applying.Listener
	for _, n := range checks {
		if n.Boot != nil {
			coming = append(coming, n.Boot.Listeners...)
		}
	}
	causes := make([][]string, len(checks))
	for i, n := range checks {
		if n.Boot != nil {
			causes[i] = n.Boot.Causes(true, coming)
		}
	}
	return causes
}

// refuseUntried names the nodes that have the same doubts together.
func refuseUntried(checks []checkedNode) error {
	var nodes []node.Name
	var errs []error
	for i, causes := range untried(checks) {
		if len(causes) > 0 {
			err := failure("apply on "+string(checks[i].name), "the next boot may fail: %s", strings.Join(causes, "; ")).
				WithHint("fix the file. If the change is planned and can't be tried yet, add --" + applying.UntriedFlag)
			nodes, errs = append(nodes, checks[i].name), append(errs, err)
		}
	}
	return changedNothing(remote.JoinOfNodes(nodes, errs))
}

// refuseUnbootable is for the files that are on the machines already.
func refuseUnbootable(reloads []nodePlan) error {
	var nodes []node.Name
	var errs []error
	for _, p := range reloads {
		if p.Boot == nil {
			continue
		}
		if refusal := p.Boot.Refusal(); refusal != nil {
			err := usage("apply on "+string(p.node), "%w", refusal).WithHint("fix the file before that node restarts, and run the command again")
			nodes, errs = append(nodes, p.node), append(errs, err)
		}
	}
	return changedNothing(remote.JoinOfNodes(nodes, errs))
}

// bootDoubts returns a note for each node that could not try all of the files on its machine.
func bootDoubts(reloads []nodePlan) (notes []string) {
	var checks []checkedNode
	for _, p := range reloads {
		checks = append(checks, checkedNode{name: p.node, Answer: applying.Answer{Boot: p.Boot}})
	}
	for i, causes := range untried(checks) {
		if len(causes) > 0 {
			notes = append(notes, fmt.Sprintf("before you restart %s, solve this, or its boot may fail: %s", checks[i].name, strings.Join(causes, "; ")))
		}
	}
	return notes
}

// badFileStays tells the user that a refusal has not undone an edit in place.
func badFileStays(n node.Name, path string) error {
	restore := "sudo cp " + trouble.ShellWord(path+applying.AppliedSuffix) + " " + trouble.ShellWord(path)
	return failure("apply on "+string(n), "%s is the refused file, and the node would use it at its next boot. To restore the last applied file, run on %s: %s", path, n.Host(), restore)
}

// withWayBack adds to a refusal the nodes whose own file has caused it.
func withWayBack(refusal error, reloads []nodePlan) error {
	errs := []error{refusal}
	for _, p := range reloads {
		isBad := len(p.Errors) > 0 || p.Boot != nil && p.Boot.Refusal() != nil
		if isBad && p.Edited != "" {
			errs = append(errs, badFileStays(p.node, p.Edited))
		}
	}
	return remote.Join(errs)
}

// withWayBack adds to a refusal the nodes that have the file in place already. The refusal may be nil.
func (k *courier) withWayBack(refusal error, checks []checkedNode) error {
	if refusal == nil {
		return nil
	}
	errs := []error{refusal}
	for _, n := range checks {
		if path := applying.BadEdit(n.Answer, k.file); path != "" {
			errs = append(errs, badFileStays(n.name, path))
		}
	}
	return remote.Join(errs)
}

// warnings returns each warning once. One that only some nodes have names these nodes.
func (k *courier) warnings(checks []checkedNode) (lines []string) {
	var texts []string
	nodesWith := map[string][]node.Name{}
	for i, doubts := range untried(checks) {
		n := checks[i]
		own := slices.Clone(n.Notes)
		for _, cause := range doubts {
			own = append(own, "the next boot may fail: "+cause)
		}
		for _, text := range own {
			text = k.named(text)
			if nodesWith[text] == nil {
				texts = append(texts, text)
			}
			nodesWith[text] = append(nodesWith[text], n.name)
		}
	}
	for _, text := range texts {
		if nodes := slices.Compact(nodesWith[text]); len(nodes) < len(checks) {
			text = "on " + status.Join(nodes, ", ") + ": " + text
		}
		lines = append(lines, text)
	}
	return lines
}

func describeWarnings(warnings []config.Diagnostic) (lines []string) {
	for _, w := range warnings {
		_, messages := config.DescribeErrors(w)
		lines = append(lines, messages...)
	}
	return lines
}

// localWarnings returns the warnings about the files of a node on this machine. Other nodes keep theirs, because they may quote secrets.
func (f *applyFlags) localWarnings() []string {
	files, _ := nodefile.Find(f.cluster, f.cookie.absolutePath()) // without a node here, there is nothing to read
	i := slices.IndexFunc(files, func(n nodefile.File) bool { return n.Cluster == f.cluster && len(n.Config) > 0 })
	if i < 0 || slices.ContainsFunc(files[i].Config, isSpecialFile) {
		return nil
	}
	c, err := manager.LoadConfig(files[i].Config...)
	if err != nil { // the node reports that
		return nil
	}
	return describeWarnings(slices.Concat(c.Warnings, jobWarnings(files[i].Config[0], c, time.Now())))
}

func (f *applyFlags) showWarnings(lines []string) {
	f.result.Warnings = append([]string{}, lines...)
	for _, line := range lines {
		warnf(f.command, "%s", line)
	}
}
