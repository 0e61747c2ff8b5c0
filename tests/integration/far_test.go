//go:build linux

package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/port"
)

// The node must find its voter, read the records and claim the app, although each answer takes longer than the usual timeout.
func TestDistantNodeBootsAndRunsAnApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	const config = "servers: [node1@lxw]\ndistributed: [{app: myapp, nodes: [node2@lxw]}]" + sleeper
	voter := m.Configure("near.yaml", config, "node1@lxw")["node1@lxw"]
	far := port.Far(t, voter, 420*time.Millisecond)
	m.Write("far.yaml", strings.Replace(m.Read("near.yaml"), voter, far, 1))
	m.Begin("node", "--sname", "node1@lxw", "--config", "near.yaml", "--data", "data1", "--new-cluster")
	m.Begin("node", "--sname", "node2@lxw", "--config", "far.yaml", "--data", "data2", "--start", "myapp")
	m.Until("the app runs", voter, runsWhere("node2@lxw", ""))
	if r := m.Run("events", "--server", far); r.Code != 0 || !strings.Contains(r.Out, "node_up") {
		t.Errorf("the history from far away: %+v", r)
	}
}
