package main

// These tests hold the command line, the page and "regent top" to the one path of package remote.

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
)

// onScreen gives an action as the page and "regent top" do.
func (s *story) onScreen(a explain.Action) (p remote.Preview, text string) {
	s.t.Helper()
	var t target
	cmd := &cobra.Command{Annotations: changes(access.Operator)}
	cmd.SetContext(s.Context())
	t.bindLogin(cmd)
	err := t.run(forRequests, func(ctx context.Context, c *client) error {
		p = remote.NewWatcher(c.Client).Look(ctx, 0).Preview(a)
		order, err := c.Confirm(ctx, a, p.Seal())
		if err != nil {
			return err
		}
		outcome, err := order.Do(ctx)
		text = outcome.Text
		return err
	})
	if (err != nil) != (p.Refusal != "") {
		s.t.Fatalf("%+v: the preview's refusal is %q, but the result is %v", a, p.Refusal, err)
	}
	time.Sleep(2 * time.Second)
	return p, text
}

func TestScreensAndTheCommandLineHaveTheSameOutcomes(t *testing.T) {
	steps := []struct {
		line   string
		action explain.Action
		runsOn string
	}{
		{"restart web", explain.Action{Verb: "restart", App: "web"}, "n1@h"},
		{"drain n1@h", explain.Action{Verb: "drain", Node: "n1@h"}, "n2@h"},
		{"takeover web --to n3@h", explain.Action{Verb: "takeover", App: "web", Node: "n3@h"}, "n3@h"},
		{"stop web", explain.Action{Verb: "stop", App: "web"}, ""},
		{"undrain n1@h", explain.Action{Verb: "undrain", Node: "n1@h"}, ""},
		{"start web", explain.Action{Verb: "start", App: "web"}, "n1@h"},
	}
	tell(t, webOnThree, func(s *story) {
		var printed []string
		for _, step := range steps {
			printed = append(printed, s.does(step.line, 0))
			s.runs("web", step.runsOn)
		}
		for i, step := range steps {
			if _, text := s.onScreen(step.action); text == "" || text != printed[i] {
				s.t.Errorf("regent %s prints %q, but a screen gets %q", step.line, printed[i], text)
			}
			s.runs("web", step.runsOn)
		}
	})
}

func TestScreensAndTheCommandLineHaveTheSameRefusals(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		s.does("stop web", 0)
		for line, a := range map[string]explain.Action{
			"restart web":  {Verb: "restart", App: "web"},
			"takeover web": {Verb: "takeover", App: "web", Node: "n2@h"},
			"trigger web":  {Verb: "trigger", App: "web"},
			"stop nope":    {Verb: "stop", App: "nope"},
			"drain n9@h":   {Verb: "drain", Node: "n9@h"},
		} {
			p, _ := s.onScreen(a)
			if p.Refusal == "" {
				s.t.Errorf("a screen can do %q", line)
			}
			s.does(line, exitFailed, p.Refusal)
		}
	})
}

func TestOnlyPackageRemoteBuildsOrders(t *testing.T) {
	orders := strings.Fields("VerbStart VerbStop VerbRestart VerbTakeover VerbPermit VerbReset VerbDrain VerbUndrain VerbPause VerbResume")
	for _, dir := range []string{".", "internal/top", "../../manager/web"} {
		paths, _ := filepath.Glob(dir + "/*.go")
		if len(paths) == 0 {
			t.Errorf("%s has no Go files. Correct the list", dir)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			files := token.NewFileSet()
			file, err := parser.ParseFile(files, path, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				literal, ok := n.(*ast.CompositeLit)
				if !ok || !selects(literal.Type, "Request") {
					continue
				}
				for part := range ast.Preorder(literal) {
					if selects(part, orders...) {
						t.Errorf("%v builds an order. Give an explain.Action to package remote", files.Position(n.Pos()))
					}
				}
			}
		}
	}
}

// selects reports whether n is one of these names of package service.
func selects(n ast.Node, names ...string) bool {
	s, ok := n.(*ast.SelectorExpr)
	return ok && fmt.Sprint(s.X) == "service" && slices.Contains(names, s.Sel.Name)
}

func TestADrainOutwaitsAnAppThatCrashesEverywhere(t *testing.T) {
	onStage(t, webOnThree+"apps: {web: {restart: {max: 2}}}\n", func(s *stage) {
		for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
			s.faults.Store("web on "+name, crashes)
		}
		s.does("stop web", 0)
		s.does("start web", 0)
		for range 60 {
			if s.RunsOn("web") != "n3@h" {
				time.Sleep(time.Second)
			}
		}
		s.runs("web", "n3@h")
		time.Sleep(3 * time.Second)
		s.does("drain n3@h", 0, "n3@h is drained")
	})
}

func TestACrashThatIsForgottenMakesNoLaterStartARestart(t *testing.T) {
	onStage(t, webOnThree+"apps: {web: {restart: {max: 1}}}\n", func(s *stage) {
		s.faults.Store("web on n1@h", crashes)
		s.does("stop web", 0)
		s.does("start web", 0)
		time.Sleep(3 * time.Minute)
		s.runs("web", "n2@h")
		s.faults.Clear()
		s.does("takeover web --to n1@h", 0)
		if out := s.does("status", 0); strings.Contains(out, "has needed") {
			t.Error(out)
		}
	})
}
