package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/regent/regent/manager"
)

func TestTheOperatorRemovesOnlySetAsideFilesThatWereNamed(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		s.does("aside", 0, "Nothing is set aside")

		// Version 0.6.0 has left two directories on a fourth machine, for an app that it no longer has.
		srv := t.TempDir()
		old := []string{srv + "/www.set-aside-2027-01-02T204024.758Z", srv + "/www.set-aside-2027-01-03T204024.758Z"}
		write := func(path string, content []byte) {
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for _, dir := range append(old, srv+"/www") {
			write(dir+"/invoice", []byte("4711"))
		}
		s.Boot("n4@h", func(o *manager.Options) {
			index, _ := json.Marshal(old) // can't fail
			write(o.DataDir+"/copies/shop/aside.json", index)
		})
		s.does("status", 0)
		s.does("aside", 0, "n4@h", "shop", "2027-01-0", srv+"/www ")
		list := func() (l asideList) {
			if err := json.Unmarshal([]byte(s.does("aside --json", 0)), &l); err != nil {
				t.Fatal(err)
			}
			return l
		}
		both := list().Asides
		if len(both) != 2 {
			t.Fatalf("got %+v", both)
		}
		s.does("aside remove "+both[0].ID, exitFailed, "add --yes")
		s.does("aside remove --yes "+both[0].ID+" "+srv+"/www", exitFailed, "nothing was removed")
		s.does("aside remove --yes "+both[0].ID, 0, "removed "+both[0].ID+" on n4@h")
		if left := list().Asides; len(left) != 1 || left[0].ID != both[1].ID {
			t.Fatalf("got %+v", left)
		}
		s.does("aside remove --yes "+both[1].Path, 0, "removed "+both[1].ID)
		s.does("aside", 0, "Nothing is set aside")
		if _, err := os.Stat(srv + "/www/invoice"); err != nil {
			t.Error(err)
		}
	})
}
