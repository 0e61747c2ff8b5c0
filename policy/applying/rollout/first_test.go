package rollout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/status"
)

// In the scene, the unit runs on a and b.
func TestOnlyAPersonChoosesBetweenTwoSetsOfFirstData(t *testing.T) {
	const none, fresh, real = 0, 39_000_000, 46_000_000
	for name, c := range map[string]struct {
		bytes  [3]int64
		chosen string
		isDown bool // c is
		says   string
	}{
		"fresh standbys":            {bytes: [3]int64{real, fresh, fresh}, says: "start web on a@h"},
		"all are fresh":             {bytes: [3]int64{fresh, fresh, fresh}, says: "start web on a@h"},
		"the second has served":     {bytes: [3]int64{fresh, real, fresh}, says: "--data-from web=MACHINE"},
		"the first has saved never": {bytes: [3]int64{none, real, none}, says: "--data-from web=MACHINE"},
		"the second is chosen":      {bytes: [3]int64{fresh, real, fresh}, chosen: "b", says: "start web on b@h"},
		"two are chosen":            {bytes: [3]int64{fresh, real, fresh}, chosen: "ab", says: "both a@h and b@h"},
		"one does not answer":       {bytes: [3]int64{real, fresh, fresh}, isDown: true, says: "no node answers there"},
	} {
		s := newScene()
		if c.isDown {
			s.doc.Nodes[2].State = status.NodeDown
		}
		nodes := s.nodes(t)
		for i := range nodes {
			content := appdata.Content{Known: true, Files: int(min(c.bytes[i], 1)), Service: appdata.Part{Bytes: c.bytes[i], Sum: uint32(i)}}
			nodes[i].First = map[policy.App]appdata.Content{"web": content}
			if strings.Contains(c.chosen, string(nodes[i].Name[:1])) {
				nodes[i].Chosen = []policy.App{"web"}
			}
		}
		plan, refusals := Decide(&s.doc, nodes)
		if says := fmt.Sprint(plan.Effects, refusals); !strings.Contains(says, c.says) {
			t.Errorf("%s: got %s", name, says)
		}
	}
}

func TestTheNodesThatRefuseForOneCauseShareALine(t *testing.T) {
	s := newScene()
	nodes := s.nodes(t)
	nodes[0].Refuse("web", "it has state. Name it")
	nodes[2].Refuse("web", "it has state. Name it")
	if _, got := Decide(&s.doc, nodes); len(got) != 1 || got[0] != (Refusal{Cause: "web on a@h, c@h: it has state", Hint: "Name it"}) {
		t.Errorf("got %q", got)
	}
}

func TestAllQuestionsOnDataComeInOneRound(t *testing.T) {
	s := newScene()
	nodes := s.nodes(t)
	nodes[0].Refuse("web", "it has files. Name them\n/srv/a (1 kB: x)")
	for i := range nodes {
		nodes[i].Ask("web", "does not say. Say it")
		nodes[i].Ask("dns", "does not say. Say it")
	}
	want := []Refusal{
		{Cause: "web on a@h: it has files", Hint: "Name them", List: "web has files on a@h that its keys don't name:\n/srv/a (1 kB: x)"},
		{Cause: "dns does not say", Hint: "Say it"},
	}
	if _, got := Decide(&s.doc, nodes); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %q", got)
	}
}
