package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAPlannedMoveSaysWhatItHasLost(t *testing.T) {
	tellOfCopies(t, "", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		for _, move := range [][3]string{{"takeover web --to n3@h", "n1@h", "n3@h"}, {"takeover web", "n3@h", "n1@h"}, {"drain n1@h", "n1@h", "n2@h"}} {
			s.copy(move[1], move[2])
			time.Sleep(24 * time.Second)
			s.does(move[0], 0, move[2]+", whose data was ", "s behind\n")
		}
	})
}

func TestAllNodesOrNoneNameTheData(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		dir := filepath.Dir(s.Nodes["n1@h"].File) // any directory with a file
		plain, err := os.ReadFile(s.Nodes["n1@h"].File)
		write := func(apps string, names ...string) {
			for _, name := range names {
				if err != nil || os.WriteFile(s.Nodes[name].File, []byte(string(plain)+apps), 0o600) != nil {
					s.t.Fatal("can't edit the file of ", name)
				}
			}
		}
		with, without := "apps: {web: {data: '"+dir+"'}}", "apps: {web: {start_timeout: 1m}}"
		write(with, "n1@h", "n2@h", "n3@h")
		s.does("apply --yes", 0)
		s.runs("web", "n1@h")

		write(without, "n2@h")
		s.does("reload --all --yes", 0)
		s.does("status --check", 1, "its file lacks the key data")
		s.does("takeover web --to n2@h", 1, "its file lacks the key data")

		write(with, "n2@h")
		s.does("reload --all --yes", 0)
		write(without, "n1@h", "n2@h", "n3@h")
		s.does("apply --yes", 0)
		s.does("status --check", 0)
	})
}
