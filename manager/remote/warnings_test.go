package remote

import (
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestOnlyAMoveOfAnAppOnDRBDIsWarnedOf(t *testing.T) {
	doc := &status.Document{
		Nodes: []status.Node{{Name: "n@a", Remarks: status.Remarks{
			{App: "db", Kind: trouble.DRBDBehind, Text: "not in sync"},
			{App: "db", Kind: trouble.DiskFull, Text: "no room"},
			{Kind: trouble.DRBD, Text: "not supported"},
		}}},
		Apps: []status.App{
			{Name: "db", Node: "n@a", Together: []policy.App{"promote"}},
			{Name: "promote", Node: "n@a", Together: []policy.App{"db"}},
			{Name: "web", Node: "n@b"},
		},
	}
	for _, c := range []struct {
		request service.Request
		lines   int
	}{
		{service.Request{Verb: service.VerbTakeover, App: "db", Node: "n@b"}, 1},
		{service.Request{Verb: service.VerbStart, App: "promote"}, 1},
		{service.Request{Verb: service.VerbDrain, Node: "n@a"}, 1},
		{service.Request{Verb: service.VerbDrain, Node: "n@b"}, 0},
		{service.Request{Verb: service.VerbTakeover, App: "web", Node: "n@a"}, 0},
		{service.Request{Verb: service.VerbStop, App: "db"}, 0},
	} {
		if got := drbdWarnings(doc, c.request); len(got) != c.lines {
			t.Errorf("%s %s %s: got %q", c.request.Verb, c.request.App, c.request.Node, got)
		}
	}
}
