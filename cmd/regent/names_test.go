package main

import (
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

func TestShellsAreOfferedAppsAndNodes(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		s.does("__complete restart w", 0, "web\n:4")
		s.does("__complete drain n", 0, "n1@h\nn2@h\nn3@h\n:4")
		s.does("__complete takeover web --to n2", 0, "n2@h\n:4")
		s.does("__complete voters n1@h n3", 0, "n3@h\n:4")
		s.does("__complete apply c", 0, ":0")
	})
}

func TestHostNameStandsForItsOnlyNode(t *testing.T) {
	scope.Slow(t)
	tell(t, "distributed: [{app: web, nodes: [n1@h, n2@h, n3@h, n4@far]}]", func(s *story) {
		s.Boot("n4@far")
		time.Sleep(10 * time.Second)
		s.does("takeover web --to far", 0, "n4@far")
		s.runs("web", "n4@far")
		s.does("plan --down far,n1@h", 0, "n2@h")
		s.does("drain far", 0, "n4@far is drained")
		s.does("undrain far", 0, "n4@far may run apps again")
		s.does("drain h", 2, "n1@h or n2@h or n3@h")
	})
}
