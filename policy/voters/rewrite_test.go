package voters

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestWhenANodeWritesTheRoster(t *testing.T) {
	type facts struct {
		r, stored Roster
		Own
	}
	same := func(r Roster) Roster { return r }
	newDisk := func(r Roster) Roster { return r.WithDisk("a@a", "new") }
	moved := Seat{"a@a", "elsewhere:1", "elsewhere:2"}
	move := func(r Roster) Roster { return r.WithSeat(moved).WithDisk("a@a", "old") }
	guess := func(f *facts) { f.r.ID, f.stored = "", Roster{} }
	givenUp := func(f *facts) { f.r = founded("id", "b"); f.r.GivenUp, f.Serves = nodes("a z"), false }
	for _, c := range []struct {
		what   string
		change func(*facts)
		write  Write
		next   func(Roster) Roster
		err    string
	}{
		{"nothing has changed", func(*facts) {}, NoWrite, same, ""},
		{"the disk has no ID", func(f *facts) { f.Disk = "" }, NoWrite, same, ""},
		{"the store has lost the roster", func(f *facts) { f.stored = Roster{} }, Update, same, ""},
		{"the store has an older roster", func(f *facts) { f.r.Serial++ }, Update, same, ""},
		{"a node without a server", func(f *facts) { f.stored, f.Serves = Roster{}, false }, NoWrite, same, ""},
		{"a node without a seat", func(f *facts) { f.r, f.stored = founded("id", "b"), Roster{} }, NoWrite, same, ""},
		{"a recovery", func(f *facts) { f.r.Recovering, f.stored = true, Roster{} }, NoWrite, same, ""},
		{"new addresses", func(f *facts) { f.Seat = moved }, Update, move, ""},
		{"a new disk", func(f *facts) { f.Disk = "new" }, Update, newDisk, ""},
		{"a new disk without copies", func(f *facts) { f.Disk, f.Fetching = "new", true }, NoWrite, same, "still fetching"},
		{"the same, at new addresses", func(f *facts) { f.Disk, f.Fetching, f.Seat = "new", true, moved }, Update, move, "still fetching"},
		{"a new disk of the only voter", func(f *facts) {
			f.r, f.Disk, f.Fetching = founded("id", "a").WithDisk("a@a", "old"), "new", true
		}, Update, newDisk, ""},
		{"damage, seen by the leader", func(f *facts) { f.stored.ID, f.Leads = "other", true }, Restore, same, ""},
		{"damage, seen by a follower", func(f *facts) { f.stored.ID = "other" }, NoWrite, same, "the leader has not repaired"},
		{"the first boot", guess, Found, same, ""},
		{"a voter has not joined", func(f *facts) { guess(f); f.Members = nodes("a b") }, NoWrite, same, "has the members [a@a b@b]"},
		{"a stranger has joined", func(f *facts) { guess(f); f.Members, f.Peers = nodes("a b c d"), nodes("b c d") }, NoWrite, same, "has the members"},
		{"a member is left over", func(f *facts) { guess(f); f.Members = nodes("a b c d") }, Found, same, ""},
		{"given up, with the old data", givenUp, NoWrite, same, "not set its old data aside"},
		{"given up, without the old data", func(f *facts) { givenUp(f); f.SetAside = true }, Update, func(r Roster) Roster { r.GivenUp = nodes("z"); return r }, ""},
	} {
		r := founded("id", "a b c").WithDisk("a@a", "old")
		f := facts{r, r, Own{Seat: r.Seats[0], Serves: true, Disk: "old", Members: nodes("a b c"), Peers: nodes("b c")}}
		c.change(&f)
		next, write, err := f.r.Rewrite(f.stored, f.Own)
		if write != c.write || !reflect.DeepEqual(next, c.next(f.r)) || (err != nil) != (c.err != "") || !strings.Contains(fmt.Sprint(err), c.err) {
			t.Errorf("%s: %s, %+v, %v", c.what, write, next, err)
		}
	}
}
