package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/tests/kit/scope"
)

// allHadBefore checks the backups of the nodes.
func (s *story) allHadBefore(text string) {
	s.t.Helper()
	for name, n := range s.Nodes {
		if got := s.read(n.File + applying.BackupSuffix); got != text {
			s.t.Fatalf("the backup of %s has:\n%s\nwant:\n%s", name, got, text)
		}
	}
}

func TestBackupIsTheFileThatWasAppliedBefore(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		own := s.Nodes["n1@h"].File
		first := s.read(own)
		version := func(v string) string { return strings.Replace(first, "nodes: all", "nodes: all, env: {V: "+v+"}", 1) }
		restart := func() {
			s.Nodes["n1@h"].Stop()
			s.Boot("n1@h")
			time.Sleep(20 * time.Second)
		}

		s.does("apply --yes "+s.write(own, version("2")), 0)
		s.allHadBefore(first)
		s.does("apply --yes "+own, 0, "nothing to apply")
		s.does("apply --yes "+s.write(own, version("2")+"watchdog: /no/such/device\n"), 2, "nothing was changed")
		s.allHadBefore(first)

		s.does("apply --dry-run "+s.write(own, version("3")), 0)
		s.allHadBefore(first)
		restart()
		s.does("apply --yes "+own, 0)
		s.allHadBefore(version("2"))
		restart()
		s.allHadBefore(version("2"))

		s.does("apply --yes "+own+applying.BackupSuffix, 0)
		s.allHave(version("2"))
		s.allHadBefore(version("3"))

		for _, n := range s.Nodes {
			s.write(n.File, version("4"))
		}
		s.does("apply --yes", 0)
		s.allHadBefore(version("2"))

		s.write(own, version("forgotten"))
		s.does("apply --yes "+s.write(own+".new", version("5")), 0, "an edit that nobody has applied")
		s.allHadBefore(version("4"))
		if got := s.read(own + applying.EditedSuffix); got != version("forgotten") {
			s.t.Errorf("the edit is lost: %s", got)
		}

		s.does("apply --yes "+s.write(own, version("5")+"# only a comment\n"), 0)
		s.allHadBefore(version("5"))
	})
}

func TestUntriedChangeNeedsTheFlag(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		old, file := s.read(s.Nodes["n1@h"].File), s.drafts("sync: {", "sync: {mandatory: [n4@h], ")
		s.does("apply --dry-run "+file, 1, "n4@h", "--allow-untried")
		s.does("apply --yes --json "+file, 1, "--allow-untried", "nothing was changed", `"changed":false`)
		s.does("apply --yes --allow-untried "+s.drafts("apps:", "watchdog: /no/such/device\napps:"), 2, "a watchdog needs")
		a := s.delivers("n1@h", applying.Request{Step: applying.Check, File: []byte(s.read(file))})
		if a.Boot == nil || len(a.Boot.Causes(true, nil)) == 0 {
			s.t.Errorf("the node names no objection that the command could judge: %+v", a)
		}
		s.allHave(old)
		if _, err := os.Stat(s.Nodes["n1@h"].File + applying.BackupSuffix); err == nil {
			s.t.Error("a refused file has made a backup")
		}
		s.does("apply --yes --json --allow-untried "+file, 0, `"warnings":["the next boot may fail: sync.mandatory has n4@h`)
		s.allHave(s.read(file))
	})
}

func TestApplyPrintsWarningsOnceAndALineForEachStep(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		file := s.drafts("apps:\n  web: {nodes: all", "permissions: {nobody: false}\napps:\n  web: {nodes: [n2@h]")
		const warning = "the permission has no effect"
		s.does("config check "+file, 0, warning)
		out := s.does("apply --yes "+file, 0, "checked "+file+" on n1@h, n2@h, n3@h\n", "n3@h has the new file", "the cluster has the new lists", "web has moved to n2@h\n")
		if strings.Count(out, warning) != 1 {
			s.t.Errorf("the warning is not there once:\n%s", out)
		}
	})
}

func TestRefusedEditInPlaceNamesTheWayBack(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		own := s.Nodes["n1@h"].File
		good := s.read(own) + "# applied\n"
		s.does("apply --yes "+s.write(own+".new", good), 0)
		restore := "sudo cp " + own + applying.AppliedSuffix + " " + own
		const unbootable = "watchdog: /no/such/device\n"

		if out := s.does("apply --yes "+s.write(own+".new", good+unbootable), 2); strings.Contains(out, "sudo cp") {
			s.t.Errorf("no file of a node is bad:\n%s", out)
		}
		s.does("apply --yes "+s.write(own, good+unbootable), 2, "at its next boot", restore)
		s.does("apply --yes", 2, "could not boot", "nothing was changed", "at its next boot", restore)
		s.does("apply --yes "+s.write(own, good+"lease: [\n"), 1, "at its next boot", restore)
		s.does("apply --yes", 2, "at its next boot", restore)

		s.write(own, s.read(own+applying.AppliedSuffix))
		s.does("apply --yes", 0, "nothing to apply")
		s.allHave(good)
	})
}

func TestApplyWithoutFileNamesWhatItCouldNotTry(t *testing.T) {
	tell(t, remoteWeb, func(s *story) {
		for _, n := range s.Nodes {
			s.write(n.File, strings.Replace(s.read(n.File), "sync: {", "sync: {mandatory: [n4@h], ", 1))
		}
		s.does("apply --yes", 0, "before you restart n1@h, solve this", "n4@h")
	})
}
