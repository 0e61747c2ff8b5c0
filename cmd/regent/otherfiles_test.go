package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

// edits replaces a text in the file of each node.
func (s *story) edits(old, edited string) {
	s.t.Helper()
	for _, n := range s.Nodes {
		text, err := os.ReadFile(n.File)
		if err == nil {
			err = os.WriteFile(n.File, []byte(strings.Replace(string(text), old, edited, 1)), 0o600)
		}
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

// reboots stops the nodes, and then starts them with their present files.
func (s *story) reboots(names ...string) {
	for _, name := range names {
		s.Nodes[name].Stop()
	}
	for _, name := range names {
		s.Boot(name)
	}
	time.Sleep(30 * time.Second)
}

func TestNodeRestartsWithAFileThatIsNotApplied(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.edits("}]\n", "}, {app: news, nodes: [n2@h]}]\n")
		s.reboots("n2@h")
		s.does("status --check", 1, "n2@h", "the change is not applied", "regent apply")
		s.does("start news --on n2@h", 1, "only the files have this app")
		s.runs("news", "")
		s.reboots("n1@h")
		s.reboots("n3@h")
		s.runs("news", "")
		s.does("apply --yes", 0, "news")
		s.runs("news", "n2@h")
		s.does("status --check", 0, "all is well")
	})
}

func TestJobWhoseEntryIsRemovedMayRunAnywhere(t *testing.T) {
	scope.Slow(t)
	const entry = ", {app: report, nodes: [n1@h]}"
	tell(t, "servers: [n1@h, n2@h, n3@h]\ndistributed: [{app: db, nodes: [n1@h]}"+entry+"]\napps: {report: {schedule: '@yearly'}}\n", func(s *story) {
		s.edits(entry, "")
		s.reboots("n2@h")
		s.does("status --check", 1, "the change is not applied")
		s.does("apply --yes", 0, "report")
		s.does("takeover report --to n3@h", 0, "n3@h")
	})
}

func TestNodeWithAnotherGroupRunsThatOfTheCluster(t *testing.T) {
	scope.Slow(t)
	const both = "distributed: [{app: db, timeout: 0s, nodes: [n1@h, n2@h]}, {app: web, timeout: 0s, nodes: [n1@h, n2@h]}]\n"
	tell(t, both+"apps: {db: {start_timeout: 1m}, web: {start_timeout: 1m, with: [db]}}\n", func(s *story) {
		s.runs("web", "n1@h")
		s.edits(", with: [db]", "")
		s.reboots("n1@h")
		time.Sleep(time.Minute)
		s.does("takeover web --to n2@h", 0)
		s.does("takeover web --to n1@h", 0)
		s.runs("db", "n1@h")
		s.does("apply --yes", 0, "its group changes")
		s.runs("web", "n1@h")
	})
}
