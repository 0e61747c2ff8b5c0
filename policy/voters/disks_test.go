package voters

import (
	"testing"

	"github.com/regent/regent/policy/node"
)

func TestEmptyVoterJoinsOnlyBesideAMajorityWithData(t *testing.T) {
	r, _ := cluster("", "")
	for _, n := range r.Voters {
		r = r.WithDisk(n, "old")
	}
	type disks = map[node.Name]string
	for _, c := range []struct {
		what     string
		ids      disks
		admitted bool
	}{
		{"the others have their data", disks{"a@a": "old", "b@b": "new", "c@c": "old"}, true},
		{"the third voter is silent", disks{"a@a": "old", "b@b": "new"}, false},
		{"the third voter is empty too", disks{"a@a": "old", "b@b": "new", "c@c": "new"}, false},
		{"the third voter can't tell its disk", disks{"a@a": "old", "b@b": "new", "c@c": ""}, true},
		{"it has its data", disks{"a@a": "old", "b@b": "old"}, true},
		{"both are empty", disks{"a@a": "new", "b@b": "new"}, true},
		{"all are empty", disks{"a@a": "new", "b@b": "new", "c@c": "new"}, true},
	} {
		if r.Admits("a@a", "b@b", c.ids) != c.admitted {
			t.Errorf("%s: a@a must admit b@b: %v", c.what, c.admitted)
		}
	}
}

func TestLateVoterKeepsItsDiskForOneSearch(t *testing.T) {
	before := Heard{Disks: map[node.Name]string{"a@h": "disk"}}
	for _, want := range []string{"disk", "", ""} {
		now := Heard{Disks: map[node.Name]string{}}
		if now.NoteLate("a@h", before); now.Disks["a@h"] != want {
			t.Errorf("the disk is %q, want %q", now.Disks["a@h"], want)
		}
		before = now
	}
}
