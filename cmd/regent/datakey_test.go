package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

func TestAPlannedMoveSaysWhatItHasLost(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		for _, move := range [][3]string{{"takeover web --to n3@h", "n1@h", "n3@h"}, {"takeover web", "n3@h", "n1@h"}, {"drain n1@h", "n1@h", "n2@h"}} {
			s.copy(move[1], move[2])
			time.Sleep(24 * time.Second)
			s.does(move[0], 1, "incomplete cop", "--lose-data")
			s.runs("web", move[1])
			s.does(move[0]+" --lose-data", 0, move[2]+", whose data was ", "s behind\n")
		}
	})
}

// nameData rewrites the files of some nodes, with or without the key data. All nodes share one directory that has a file.
func (s *story) nameData(named bool, nodes ...string) {
	s.t.Helper()
	app := "start_timeout: 1m"
	if named {
		app = "data: '" + filepath.Dir(s.Nodes["n1@h"].File) + "'"
	}
	for _, name := range nodes {
		old, errRead := os.ReadFile(s.Nodes[name].File)
		lists, _, _ := strings.Cut(string(old), "apps:")
		if err := errors.Join(errRead, os.WriteFile(s.Nodes[name].File, []byte(lists+"apps: {web: {"+app+"}}"), 0o600)); err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestAllNodesOrNoneNameTheData(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.nameData(true, "n2@h")
		s.does("reload --all --yes", 0)
		s.does("stop web", 0)
		s.does("start web", 0)
		s.runs("web", "n1@h") // before the first stamp, the key bars nobody

		s.nameData(true, "n1@h", "n3@h")
		s.does("apply --yes", 0)
		s.nameData(false, "n2@h")
		s.does("reload --all --yes", 0)
		s.does("status --check", 1, "its file lacks the key data")
		s.does("takeover web --to n2@h", 1, "its file lacks the key data")

		s.nameData(true, "n2@h")
		s.does("reload --all --yes", 0)
		s.nameData(false, "n1@h", "n2@h", "n3@h")
		s.does("apply --yes", 0)
		s.does("status --check", 0)
		s.does("takeover web --to n2@h", 0)
	})
}

func TestNoFailoverToANodeThatDoesNotNameTheData(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.nameData(true, "n1@h")
		s.does("reload --all --yes", 0)
		s.Nodes["n1@h"].Link.Cut()
		time.Sleep(time.Minute)
		s.runs("web", "")
		s.does("why web", 0, "lacks the key data", "last on n1@h", "regent accept web")
		s.does("accept web --on n3@h --yes", 0)
		time.Sleep(10 * time.Second)
		s.runs("web", "n3@h")
	})
}

func TestDataWithTheNameOfItsHostStaysThere(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		const words = "would not load on a host with another name"
		host, errHost := os.Hostname()
		dir := filepath.Join(filepath.Dir(s.Nodes["n1@h"].File), "rabbit@"+host)
		s.nameData(true, "n1@h", "n2@h", "n3@h")
		s.does("apply --yes", 0)
		if err := errors.Join(errHost, os.MkdirAll(dir+"/msg_stores", 0o700)); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		s.does("status --check", 1, words)
		s.does("apply --dry-run", 1, words)
		s.does("rehearse web --yes", 1)
		s.does("takeover web --to n2@h", 1, "without the state that n1@h has")
		s.does("drain n1@h", 1, "without the state that n1@h has")
		s.does("undrain n1@h", 0)

		if err := os.RemoveAll(dir); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Minute)
		s.does("status --check", 0)
		s.does("takeover web --to n2@h", 0)
	})
}
