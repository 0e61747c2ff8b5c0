package status

import (
	"fmt"
	"slices"
	"testing"

	"github.com/regent/regent/policy"
)

func TestKillsNeverCrowdTroubleOut(t *testing.T) {
	mount := Remark{App: "db", Kind: RemarkMount, Text: "mounts", Time: 1}
	all := Remarks{}.With(mount)
	for i := range 2 * RemarksMax {
		all = all.With(Remark{App: policy.App(fmt.Sprint("app", i)), Kind: RemarkKilled, Text: "killed"})
	}
	again := Remark{App: "app0", Kind: RemarkKilled, Text: "killed", Time: 3}
	all = all.With(again).With(Remark{App: "db", Kind: RemarkMount, Text: "mounts", Time: 2})
	if shown := all.Shown(); len(shown) != RemarksMax || shown[0] != mount || shown[1] != again {
		t.Errorf("got %v", shown)
	}
	if left := all.With(Remark{App: "db", Kind: RemarkMount}); slices.Contains(left, mount) || all[0] != mount {
		t.Errorf("got %v, and the original has become %v", left, all)
	}
}

func TestOnlyPresentTroubleFailsTheCheck(t *testing.T) {
	for kind, want := range map[RemarkKind][]string{RemarkMount: {"db on n@a, n@b: cause. Advice"}, "newer": {"db on n@a, n@b: cause. Advice"}, RemarkKilled: nil, RemarkStopped: nil} {
		said := Remarks{{App: "db", Kind: kind, Text: "cause. Advice"}}
		d := Document{Quorum: Quorum{OK: true}, Nodes: []Node{{Name: "n@a", Remarks: said}, {Name: "n@b", Remarks: said}, {Name: "n@c"}}}
		if v := d.Check(); !slices.Equal(v.Reasons, want) || (v.Level == AllWell) != (want == nil) {
			t.Errorf("%s: got %+v, want %q", kind, v, want)
		}
	}
}

func TestNoticesAboutDRBDHideNoTrouble(t *testing.T) {
	var all Remarks
	for i := range RemarksMax {
		all = all.With(Remark{App: policy.App(fmt.Sprint("app", i)), Kind: RemarkDRBD, Text: "not supported"})
	}
	full := Remark{App: "db", Kind: RemarkDiskFull, Text: "no room"}
	if shown := all.With(full).Shown(); !slices.Contains(shown, full) {
		t.Errorf("got %v", shown)
	}
}

func TestAnOpenServerFailsTheCheck(t *testing.T) {
	said := Remarks{{Kind: RemarkOpenServer, Text: OpenServerText}}
	withNodes := Document{Quorum: Quorum{OK: true}, Nodes: []Node{{Name: "n@a", Remarks: said}, {Name: "n@b", Remarks: said}}}
	withoutNodes := Document{Quorum: Quorum{OK: true}, OpenServer: true}
	for want, d := range map[string]Document{"regent on n@a, n@b: " + OpenServerText: withNodes, OpenServerText: withoutNodes} {
		if v := d.Check(); v.Level != Degraded || !slices.Equal(v.Reasons, []string{want}) {
			t.Errorf("got %+v, want %q", v, want)
		}
	}
}
