package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/troubled"
)

func TestManyAppsWithoutAQuorumHideNoTroubleOfAMachine(t *testing.T) {
	d := troubled.Well()
	d.Quorum.OK = false
	d.Apps = slices.Repeat([]status.App{{Name: "web", State: status.AppBlocked, Cause: status.CauseStore}}, 30)
	d.Nodes[0].Remarks = status.Remarks{{App: "web", Kind: trouble.Stray, Text: "containers run without regent"}}
	if got := fmt.Sprint(Cluster(d)); !strings.Contains(got, "containers run without regent") {
		t.Error(got)
	}
}

func TestASpareNodeThatStillStartsIsNotUp(t *testing.T) {
	d := troubled.Well()
	d.Nodes = append(d.Nodes, status.Node{Name: "n9@h", State: status.NodeSyncing, Version: "v1"})
	if got := fmt.Sprint(Cluster(d)); !strings.Contains(got, "n9@h is starting") || strings.Contains(got, "each is up") {
		t.Error(got)
	}
	if v := explain.Check(d); v.Level != explain.AllWell {
		t.Errorf("no app needs that node, but the check says %+v", v)
	}
}

func TestAStandbyThatAnOperatorKeepsOutIsNamed(t *testing.T) {
	for standing, want := range map[status.Standing]string{status.StandingDenied: "not permitted", status.StandingHidden: "a hidden node"} {
		d := troubled.Well()
		d.Apps[0].Candidates = append(d.Apps[0].Candidates, status.Candidate{Node: "n3@h", Standing: standing})
		if got := fmt.Sprint(Cluster(d)); !strings.Contains(got, "web: n3@h is not ready to take over: "+want) || len(explain.Troubles(d)) > 0 {
			t.Error(got)
		}
	}
}
