package voters

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

func TestOnlyAMajorityOfLostDisksIsKeptOut(t *testing.T) {
	r, _ := cluster("", "")
	for _, n := range r.Voters {
		r = r.WithDisk(n, "old")
	}
	g, now := Gate{Self: "c@c"}, time.Unix(1, 0)
	admits := func(other node.Name, id string) bool { return g.Admits(r, Heard{}, "old", other, id, now) }
	if !admits("a@a", "new") {
		t.Error("a single empty voter is refused")
	}
	if !admits("a@a", "old") || !admits("c@c", "older") || admits("b@b", "new") {
		t.Error("replayed certificates have let a majority of empty voters in")
	}
	if !admits("b@b", "old") {
		t.Error("a voter with its data is refused")
	}
	if !g.Admits(r, Heard{}, "new", "b@b", "new", now) {
		t.Error("all disks are new, but a voter is refused")
	}
	if !g.Admits(r, Heard{At: now.Add(time.Second), Disks: map[node.Name]string{"a@a": "old"}}, "old", "b@b", "new", now) {
		t.Error("a@a has answered that it has its data, but b@b is refused")
	}
	if r = r.WithDisk("a@a", "newest"); !admits("b@b", "new") {
		t.Error("a@a has got a copy long ago, but b@b is refused")
	}
}
