package explain

import (
	"fmt"
	"slices"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestKillsNeverCrowdTroubleOut(t *testing.T) {
	mount := status.Remark{App: "db", Kind: trouble.Mount, Text: "mounts", Time: 1}
	all := status.Remarks{}.With(mount)
	for i := range 2 * status.RemarksMax {
		all = all.With(status.Remark{App: policy.App(fmt.Sprint("app", i)), Kind: trouble.Killed, Text: "killed"})
	}
	again := status.Remark{App: "app0", Kind: trouble.Killed, Text: "killed", Time: 3}
	all = all.With(again).With(status.Remark{App: "db", Kind: trouble.Mount, Text: "mounts", Time: 2})
	if shown := all.Shown(); len(shown) != status.RemarksMax || shown[0] != mount || shown[1] != again {
		t.Errorf("got %v", shown)
	}
	if left := all.With(status.Remark{App: "db", Kind: trouble.Mount}); slices.Contains(left, mount) || all[0] != mount {
		t.Errorf("got %v, and the original has become %v", left, all)
	}
}

func TestARemarkKeepsCauseAndAdviceApart(t *testing.T) {
	full := trouble.Trouble{Kind: trouble.DiskFull, App: "db", Text: "the disk on /srv/Dr. No is full", Advice: "Delete files. Or grow the disk"}
	sent := status.RemarkOf(full, 1)
	if got := sent.Trouble(); got != full {
		t.Errorf("got %+v, want %+v", got, full)
	}
	if want := "the disk on /srv/Dr. No is full. Delete files. Or grow the disk"; sent.Text != want {
		t.Errorf("a reader that knows only the text gets %q, want %q", sent.Text, want)
	}
	old := status.Remark{Kind: trouble.DiskFull, App: "db", Text: "the disk is full. Delete files"}
	if got := old.Trouble(); got.Text != "the disk is full" || got.Advice != "Delete files" || got.App != "db" {
		t.Errorf("a remark without the field advice: %+v", got)
	}
	full.Text = ""
	if left := (status.Remarks{sent}).With(status.RemarkOf(full, 2)); len(left) > 0 {
		t.Errorf("an advice without a text does not withdraw the remark: %+v", left)
	}
}

func TestOnlyPresentTroubleFailsTheCheck(t *testing.T) {
	for kind, want := range map[trouble.Kind][]string{trouble.Mount: {"db on n@a, n@b: cause. Advice"}, "newer": {"db on n@a, n@b: cause. Advice"}, trouble.Killed: nil, trouble.Stopped: nil} {
		said := status.Remarks{{App: "db", Kind: kind, Text: "cause. Advice"}}
		d := status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{{Name: "n@a", Remarks: said}, {Name: "n@b", Remarks: said}, {Name: "n@c"}}}
		if v := Check(&d); !slices.Equal(v.Reasons, want) || (v.Level == AllWell) != (want == nil) {
			t.Errorf("%s: got %+v, want %q", kind, v, want)
		}
	}
}

func TestNoticesAboutDRBDHideNoTrouble(t *testing.T) {
	var all status.Remarks
	for i := range status.RemarksMax {
		all = all.With(status.Remark{App: policy.App(fmt.Sprint("app", i)), Kind: trouble.DRBD, Text: "not supported"})
	}
	full := status.Remark{App: "db", Kind: trouble.DiskFull, Text: "no room"}
	if shown := all.With(full).Shown(); !slices.Contains(shown, full) {
		t.Errorf("got %v", shown)
	}
}

func TestAnOpenServerFailsTheCheck(t *testing.T) {
	said := status.Remarks{{Kind: trouble.OpenServer, Text: trouble.ServerIsOpen.Sentence()}}
	withNodes := status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{{Name: "n@a", Remarks: said}, {Name: "n@b", Remarks: said}}}
	withoutNodes := status.Document{Quorum: status.Quorum{OK: true}, OpenServer: true}
	for want, d := range map[string]status.Document{"regent on n@a, n@b: " + trouble.ServerIsOpen.Sentence(): withNodes, trouble.ServerIsOpen.Sentence(): withoutNodes} {
		if v := Check(&d); v.Level != Degraded || !slices.Equal(v.Reasons, []string{want}) {
			t.Errorf("got %+v, want %q", v, want)
		}
	}
}
