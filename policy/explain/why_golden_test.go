package explain_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// situation is one numbered case from the state machine's golden files. It holds what each node
// reported about one app.
type situation struct {
	number int
	title  string
	lines  []string
}

// situations reads the golden files in ../../tests/machinetest/testdata/why.
func situations(t *testing.T) (all []situation) {
	t.Helper()
	files, err := filepath.Glob("../../tests/machinetest/testdata/why/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	title := regexp.MustCompile(`^# (\d+): (.*)$`)
	said := regexp.MustCompile(`^ *\d+\.\d{3}  ([n0-9,]+: .*)$`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		open := false
		for line := range strings.Lines(string(text)) {
			line = strings.TrimRight(line, "\n")
			if m := title.FindStringSubmatch(line); m != nil {
				n, _ := strconv.Atoi(m[1])
				all = append(all, situation{number: n, title: m[2]})
				open = true
			} else if m := said.FindStringSubmatch(line); m != nil && open {
				all[len(all)-1].lines = append(all[len(all)-1].lines, m[1])
			}
		}
	}
	slices.SortFunc(all, func(a, b situation) int { return a.number - b.number })
	return all
}

// document builds a status document from a golden-file line of the form "n1,n2: APP CAUSE: NODE
// STANDING (ERROR) …".
func document(line string) status.Document {
	_, rest, _ := strings.Cut(line, ": ")
	head, candidates, _ := strings.Cut(rest, ":")
	name, cause, _ := strings.Cut(head, " ")
	a := status.App{Name: policy.App(name), State: status.AppStopped, Cause: status.Cause(cause)}
	for _, m := range regexp.MustCompile(`(n\d) (\w+)(?: \(([^)]*)\))?`).FindAllStringSubmatch(candidates, -1) {
		c := status.Candidate{Node: node.Name(m[1] + "@h"), Standing: status.Standing(m[2]), Error: m[3]}
		if c.Standing == status.StandingWeight {
			c.Weight, _ = strconv.Atoi(c.Error)
			c.Error = ""
		}
		if c.Standing == status.StandingRuns {
			a.Node, a.State, a.Epoch, a.StartType = c.Node, status.AppRunning, 1, policy.StartNormal
		}
		if c.Standing == status.StandingBetter && a.Cause == status.CauseHandOver {
			a.Next = c.Node
		}
		a.Candidates = append(a.Candidates, c)
	}
	return status.Document{Apps: []status.App{a}}
}

// This test checks the output of "regent why" for each situation. The output says which rule chose the
// app's node, and why each other node was not chosen.
func TestWhyExplainsEverySituation(t *testing.T) {
	all := situations(t)
	if len(all) < 20 {
		t.Errorf("only %d situations", len(all))
	}
	var b strings.Builder
	for i, s := range all {
		if s.number != i+1 {
			t.Errorf("situation %d comes after %d", s.number, i)
		}
		fmt.Fprintf(&b, "%d: %s\n", s.number, s.title)
		for _, line := range s.lines {
			d := document(line)
			w := explain.WhyOf(&d, &d.Apps[0])
			fmt.Fprintf(&b, "  %s\n    %s: %s\n", line, w.App, w.Rule)
			for _, c := range w.Candidates {
				fmt.Fprintf(&b, "    %s %s\n", c.Node.Base(), c.Text)
			}
		}
		if len(s.lines) == 0 {
			t.Errorf("situation %d is not explained", s.number)
		}
	}
	compareGolden(t, filepath.Join("testdata", "why.txt"), []byte(b.String()))
}
