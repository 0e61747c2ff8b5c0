//go:build linux

package integration

import (
	"io"
	"net/http"
	"regexp"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// One app crashes in a loop, one goes to the background, and one names an unknown user. Status explains
// each failure, and the fourth app keeps running.
func TestCrashesAreReportedAndAffectNoOtherApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	client := m.Configure("one.yaml", `distributed:
  - {app: crasher, nodes: [node1@lxw]}
  - {app: daemon, nodes: [node1@lxw]}
  - {app: good, nodes: [node1@lxw]}
  - {app: nouser, nodes: [node1@lxw]}
apps:
  crasher:
    command: [sh, -c, "test -e fixed && exec sleep 1000; echo no database >&2; exit 3"]
    type: permanent
    on_crash_loop: next_node
    restart: {max: 2, within: 1h, backoff: 1ms}
  daemon: {command: [sh, -c, "sleep 1000 &"]}
  good: {command: [sleep, "1000"]}
  nouser: {command: [sleep, "1000"], user: no-such-user}
`, "node1@lxw")["node1@lxw"]
	web := port.Addrs(t, 1)[0]
	m.beginNode1("--http", web, "--start", "crasher", "--start", "daemon", "--start", "good", "--start", "nouser")
	before := m.Until("each app has its state", client, func(d manager.ClusterStatus) bool {
		return d.Apps[0].State == manager.AppBackoff && d.Apps[0].Restarts >= 2 && d.Apps[2].State == manager.AppRunning
	})
	const crash = `crash loop: ended after .*s with status 3`
	for want, command := range map[string][]string{
		`(?s)crasher +backoff \(next attempt in .*` + crash:                                         {"status"},
		`(?s)daemon +stopped.*status 0: it went to the background`:                                  {"status"},
		`(?s)nouser +failed.*no-such-user`:                                                          {"status"},
		`(?s)next attempt at .*regent reset crasher.*exit.*` + crash + `.*last lines: no database`:  {"why", "crasher"},
		`ended by itself or could not start, .*\n  it consists of: .*\n.*it went to the background`: {"why", "daemon"},
		`app_exited.*` + crash: {"events"},
	} {
		wait.For(t, command[0]+" says "+want, func() bool { return regexp.MustCompile(want).MatchString(m.Run(command...).Out) })
	}
	reply, err := http.Get("http://" + web + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	text, _ := io.ReadAll(reply.Body)
	for pattern, want := range map[string]bool{
		`regent_app_last_exit_status{app="crasher"} 3`:                                        true,
		`regent_app_last_exit_info{app="crasher",reason=".*ended after .*s with status 3"} 1`: true,
		`regent_app_last_exit_info{app="daemon",reason=".*0: it went to the background"} 1`:   true,
		`no database`: false,
	} {
		if regexp.MustCompile(pattern).Match(text) != want {
			t.Errorf("%s in the metrics: want %v\n%s", pattern, want, text)
		}
	}

	m.Write("fixed", "")
	m.prints("reset", "crasher")
	m.prints("reset", "daemon")
	after := m.Until("the fixed app runs, and the daemon's end is forgotten", client, func(d manager.ClusterStatus) bool {
		return d.Apps[0].State == manager.AppRunning && d.Apps[0].Restarts < 2 && d.Apps[1].LastExit == nil
	})
	if good := after.Apps[2]; good.Epoch != before.Apps[2].Epoch || good.LastExit != nil {
		t.Errorf("the good app was disturbed: %+v", good)
	}
}
