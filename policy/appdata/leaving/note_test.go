package leaving

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

func TestOnlyTheCurrentDataOfAnEndedAppIsFreed(t *testing.T) {
	on := func(holder node.Name) appdata.Record {
		return appdata.Record{Dirs: map[string]appdata.Entry{
			"/srv/old":  {Stamp: appdata.Stamp{Node: "regent@c", Since: 2}},
			"/srv/shop": {Stamp: appdata.Stamp{Node: holder, Since: 7}},
		}}
	}
	accepted := on("regent@a")
	accepted.Accepted = "regent@b"
	for name, c := range map[string]struct {
		note   Note
		record appdata.Record
		owner  node.Name
		want   Release
		says   string
	}{
		"the holder":                {Note{Data: Copies, Ended: true}, on("regent@a"), "", Free, "is on this machine, regent@a (start 7)"},
		"a standby":                 {Note{Data: Copies, Ended: true}, on("regent@b"), "", Block, "is on regent@b (start 7). This machine may have only an older copy"},
		"a holder that has stopped": {Note{Data: Copies}, on("regent@a"), "regent@a", Block, "can't know here whether the app has moved"},
		"a holder that may restart": {Note{Data: Copies, IsFresh: true}, on("regent@a"), "", Block, "is on this machine"},
		"an owner without a stamp":  {Note{Data: Copies}, on("regent@b"), "regent@a", Block, "was on regent@b"},
		"accepted data":             {Note{Data: Copies, Ended: true}, accepted, "", Block, "is on regent@b"},
		"a lost record":             {Note{Data: Copies, Owner: "regent@b", Start: 5}, appdata.Record{}, "regent@a", Block, "was on regent@b (start 5)"},
		"no record":                 {Note{Data: Copies}, appdata.Record{}, "", Block, ".regent-stamp-shop"},
		"a shared disk":             {Note{Data: SharedDisk, Ended: true}, on("regent@a"), "", FreeIfQuiet, "only while no other machine has it"},
		"no data":                   {Note{}, appdata.Record{}, "regent@b", FreeIfQuiet, "the owner of shop was regent@b"},
		"no data, and stopped":      {Note{Owner: "regent@b", Ended: true}, appdata.Record{}, "", FreeIfQuiet, "The last owner of shop is regent@b"},
	} {
		c.note.App, c.note.Self = "shop", "regent@a"
		got := c.note.Heard(c.record, c.owner)
		if got.Release() != c.want || !strings.Contains(got.String(), c.says) {
			t.Errorf("%s: got %v and %q, want %v and %q", name, got.Release(), got, c.want, c.says)
		}
	}
}

func TestANoteNeverGoesBackWithoutAQuorum(t *testing.T) {
	note := Note{App: "shop", Self: "regent@c", Data: Copies, Owner: "regent@b", Start: 2}
	for since, want := range map[policy.Epoch]node.Name{1: "regent@b", 3: "regent@c"} {
		record := appdata.Record{Dirs: map[string]appdata.Entry{"/srv/shop": {Stamp: appdata.Stamp{Node: "regent@c", Since: since}}}}
		if got := note.HeardLate(record).Owner; got != want {
			t.Errorf("after the start %d: got %s, want %s", since, got, want)
		}
	}
}
