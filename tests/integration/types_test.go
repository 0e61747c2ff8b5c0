//go:build linux

package integration

import (
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
)

// TestAppTypeDecidesWhetherNodeExits: an app ends by itself. Depending on the type of
// the app, its node continues, or ends with exit code 8 and says why.
func TestAppTypeDecidesWhetherNodeExits(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	client := m.Configure("one.yaml", oneNode, "node1@lxw")["node1@lxw"]
	var epoch manager.Epoch // epoch of the previous case, which a booting node still shows
	for _, tt := range []struct {
		kind, command string
		code          int             // the node's exit code; 0 means that the node keeps running
		state         status.AppState // state of the app if the node continues
	}{
		{"temporary", "exit 3", 0, manager.AppBackoff}, // there is no other node to try
		{"temporary", "exit 0", 0, manager.AppStopped},
		{"transient", "exit 0", 0, manager.AppStopped},
		{"transient", "exit 3", 8, ""},
		{"permanent", "exit 0", 8, ""},
		{"permanent", "exit 3", 8, ""},
	} {
		t.Run(tt.kind+" "+tt.command, func(t *testing.T) {
			m.T = t
			m.Write("app.config", `[{regent, [{apps, [{myapp, [{command, ["/bin/sh", "-c", "sleep 0.3; `+tt.command+`"]}, {restart, [{max, 0}]}]}]}]}].`)
			p := m.beginNode1("--config", "app.config", "--start", "myapp:"+tt.kind)
			if tt.code != 0 {
				if code := p.Wait(); code != tt.code {
					t.Errorf("the node ended with %d, want %d\n%s", code, tt.code, p.Stderr())
				}
				p.Says("regent: node node1@lxw: ", tt.kind+" app myapp terminated")
				return
			}
			doc := m.Until("myapp is "+string(tt.state)+", the node up", client, func(d manager.ClusterStatus) bool {
				return d.Apps[0].State == tt.state && d.Apps[0].Epoch > epoch
			})
			epoch = doc.Apps[0].Epoch
			if code := p.Terminate(); code != 0 {
				t.Errorf("the node ended with %d when told to", code)
			}
		})
	}
}
