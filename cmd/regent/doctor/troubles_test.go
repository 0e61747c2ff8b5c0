package doctor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/internal/testkit/troubled"
	"github.com/regent/regent/policy/status"
)

func TestManyAppsWithoutAQuorumHideNoTroubleOfAMachine(t *testing.T) {
	d := troubled.Well()
	d.Quorum.OK = false
	d.Apps = slices.Repeat([]status.App{{Name: "web", State: status.AppBlocked, Cause: status.CauseStore}}, 30)
	d.Nodes[0].Remarks = status.Remarks{{App: "web", Kind: status.RemarkStray, Text: "containers run without regent"}}
	if got := fmt.Sprint(Cluster(d)); !strings.Contains(got, "containers run without regent") {
		t.Error(got)
	}
}
