//go:build linux

package integration

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
)

// node1 lacks the program of the app, and node3 has no command for it. "regent
// status", "regent doctor" and the metrics must name both nodes.
func TestStandbysThatCannotRunTheAppAreReported(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes, three...)
	web := port.Addrs(t, len(three))
	for i, apps := range []string{"apps: {myapp: {command: [/no/such/program]}}", sleeper, "apps: {}"} {
		n := three[i]
		m.Write(n+".yaml", apps)
		m.Begin("node", "--sname", n, "--config", "three.yaml", "--config", n+".yaml", "--data", "data-"+n, "--start", "myapp", "--http", web[i])
	}
	at := clients["node2@lxw"]
	m.Until("the app runs on node2", at, func(d manager.ClusterStatus) bool { return d.Apps[0].Node == "node2@lxw" })
	m.Ready(clients)
	m.UntilAll("both reasons are known", clients, func(d manager.ClusterStatus) bool {
		unable := explain.UnableStandbys(&d.Apps[0])
		return len(unable) == 2 && unable[0].Standing == status.StandingFailed && unable[1].Standing == status.StandingUndefined
	})
	has := func(what, text string, wants ...string) {
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%s does not say %q:\n%s", what, want, text)
			}
		}
	}
	for _, command := range []string{"status", "doctor"} {
		has(command, m.Run(command, "--server", "tls://"+at).Out,
			"node1@lxw is not ready to take over: ", "stat /no/such/program", "node3@lxw is not ready to take over: its configuration has no command")
	}
	reply, err := http.Get("http://" + web[1] + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	metrics, _ := io.ReadAll(reply.Body)
	has("/metrics", string(metrics), `regent_standby_unable{app="myapp",node="node1@lxw",reason="failed"} 1`, `node="node3@lxw",reason="no_command"} 1`)
}
