//go:build linux

package integration

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// audited is a cluster of three nodes that serve metrics. Its app logs its
// process IDs.
type audited struct {
	*host
	clients, web map[string]string
	nodes        map[string]*rig.Process
}

func newAudited(t *testing.T) *audited {
	t.Helper()
	return newAuditedWith(t, rig.LongLease)
}

func newAuditedWith(t *testing.T, lease string) *audited {
	t.Helper()
	g := &audited{host: newHost(t), web: map[string]string{}, nodes: map[string]*rig.Process{}}
	g.Write("app.sh", `echo "$REGENT_EPOCH $$" >>pids; exec lone`+"\n")
	g.Write("pids", "")
	one := strings.ReplaceAll(threeOnes, "timeout: 2s", "timeout: 0s")
	g.clients = g.Configure("three.yaml", lease+one+fmt.Sprintf("\napps: {myapp: {command: [sh, app.sh], dir: %q}}", g.Dir), three...)
	for i, p := range port.Free(t, len(three)) {
		g.web[three[i]] = fmt.Sprintf("127.0.0.1:%d", p)
		g.boot(three[i])
	}
	return g
}

func (g *audited) boot(name string) {
	g.T.Helper()
	g.nodes[name] = g.Begin("node", "--sname", name, "--config", "three.yaml", "--data", "data-"+name, "--start", "myapp", "--http", g.web[name])
}

// runsOn waits until the app runs on the given node with a higher epoch than
// the given one. It polls the status of the node in the second argument.
func (g *audited) runsOn(node, asked string, epoch uint64) uint64 {
	g.T.Helper()
	doc := g.Until("it runs on "+node, g.clients[asked], func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && d.Apps[0].State == "running" && string(d.Apps[0].Node) == node && uint64(d.Apps[0].Epoch) > epoch
	})
	return uint64(doc.Apps[0].Epoch)
}

// pid waits until the app has begun with this epoch, and returns its latest process ID.
func (g *audited) pid(epoch uint64) (pid int) {
	g.T.Helper()
	wait.For(g.T, "the app has written its process ID", func() bool {
		for line := range strings.Lines(g.Read("pids")) {
			if text, ok := strings.CutPrefix(line, fmt.Sprintf("%d ", epoch)); ok {
				pid, _ = strconv.Atoi(strings.TrimSpace(text))
			}
		}
		return pid != 0
	})
	return pid
}

// does runs a command, which must succeed.
func (g *audited) does(args ...string) rig.Result {
	g.T.Helper()
	r := g.Run(append(args, "--server", "tls://"+g.clients["node2@lxw"])...)
	if r.Code != 0 {
		g.T.Fatalf("regent %s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Out, r.ErrOut)
	}
	return r
}

// shown returns the status code and body of an HTTP request to a node.
func (g *audited) shown(node, path string) (int, string) {
	g.T.Helper()
	client := http.Client{Timeout: 10 * time.Second}
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://" + g.web[node] + path)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		g.T.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

// verdict is the output of "regent verify --json".
type verdict struct {
	OK                            bool
	Events, Claims, Instances     int
	Lives, Apps, Running, Records int
	Successions                   struct{ Exact, Unjudged int }
	Findings                      []struct {
		Kind, App, Text string
		Exact           bool
		Events          []audit.Event
		Records         []map[string]any
	}
	NotJudged []struct{ Text string } `json:"not_judged"`
}

func (g *audited) verify() (v verdict, r rig.Result) {
	g.T.Helper()
	r = g.Run("verify", "--json", "--server", "tls://"+g.clients["node2@lxw"])
	if err := json.Unmarshal([]byte(r.Out), &v); err != nil {
		g.T.Fatalf("exit code %d, %v\n%s%s", r.Code, err, r.Out, r.ErrOut)
	}
	return v, r
}

// TestVerifyReportsOnlyInjectedViolations: a cluster goes through a failover,
// takeovers, a stop and a restart on the same node. "regent verify" must find
// no violation. Then the test injects violations, and the command must find
// them. A node that can see a violation must report it at once.
func TestVerifyReportsOnlyInjectedViolations(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newAudited(t)
	g.moveApp()
	g.findsNoViolation()
	g.Until("the cluster is at rest", g.clients["node3@lxw"], rig.AtRest)
	g.plantEvent()
	g.plantRecord()
	g.findsViolations()
}

func (g *audited) moveApp() {
	g.T.Helper()
	epoch := g.runsOn("node1@lxw", "node2@lxw", 0)
	g.Ready(g.clients, "myapp")
	g.awaitEvent(g.clients["node2@lxw"], "app_started", "myapp") // a killed node loses its unwritten events
	g.nodes["node1@lxw"].Kill()
	doc := g.Until("a failover", g.clients["node2@lxw"], func(d manager.ClusterStatus) bool {
		return len(d.Apps) == 1 && d.Apps[0].State == "running" && d.Apps[0].Node != "node1@lxw"
	})
	g.T.Logf("failover to %s", doc.Apps[0].Node)
	g.boot("node1@lxw")
	epoch = g.runsOn("node1@lxw", "node2@lxw", epoch+1)
	g.Ready(g.clients, "myapp")
	g.does("takeover", "myapp", "--to", "node2@lxw")
	epoch = g.runsOn("node2@lxw", "node2@lxw", epoch)
	old := g.pid(epoch)
	if err := syscall.Kill(old, syscall.SIGKILL); err != nil {
		g.T.Fatal(err)
	}
	wait.For(g.T, "a restart in place", func() bool { return g.pid(epoch) != old })
	g.does("stop", "myapp", "--all")
	g.does("start", "myapp", "--all")
	g.runsOn("node1@lxw", "node2@lxw", epoch)
}

func (g *audited) findsNoViolation() {
	g.T.Helper()
	wardens := g.wardens()
	processes := len(three) + 1 // node1@lxw ran twice
	var v verdict
	var r rig.Result
	wait.Seeing(g.T, "the history has all of it", func() (string, bool) {
		v, r = g.verify()
		return r.Out, v.Instances >= 6 && v.Running == 1 && v.Lives >= processes && len(v.NotJudged) == 0
	})
	if r.Code != 0 || !v.OK || len(v.Findings) > 0 || v.Claims < 5 || v.Lives != processes || v.Apps != 1 || v.Running != 1 || v.Records < 5 {
		g.T.Fatalf("exit code %d, want 0, and 1 app, 1 running, %d processes: %s%s", r.Code, processes, r.Out, r.ErrOut)
	}
	if s := v.Successions; s.Exact != v.Instances-1 || s.Unjudged != 0 || len(v.NotJudged) > 0 {
		g.T.Errorf("not everything was judged by one clock: %s\n%s", r.Out, g.does("events").Out)
	}
	text := g.does("verify")
	if !strings.HasPrefix(text.Out, "cluster default: no violation\n") || !strings.Contains(text.Out, "0 not judged") {
		g.T.Errorf("it says\n%s", text.Out)
	}
	if v, _ := g.since("1ms"); len(v.Findings) > 0 || !strings.Contains(fmt.Sprint(v.NotJudged), "--since left them out") {
		g.T.Errorf("of the last millisecond: %+v", v)
	}
	for _, n := range three {
		wait.For(g.T, n+" is ready", func() bool { code, _ := g.shown(n, "/readyz"); return code == 200 })
		if code, text := g.shown(n, "/healthz"); code != 200 || text != "ok\n" {
			g.T.Errorf("%s: healthz %d %s", n, code, text)
		}
	}
	var missing string
	wait.For(g.T, "node2@lxw has all metrics", func() bool {
		line := g.missingMetric(wardens)
		if line != "" && line != missing {
			missing = line
			g.T.Logf("metrics of node2@lxw have no %s yet", line)
		}
		return line == ""
	})
}

// missingMetric returns the first line that node2's metrics lack, or "".
func (g *audited) missingMetric(wardens int) (missing string) {
	g.T.Helper()
	_, metrics := g.shown("node2@lxw", "/metrics")
	for _, line := range []string{
		`regent_double_owner_total{app="myapp"} 0`, `regent_app_running{app="myapp"} 1`, `regent_app_owned{app="myapp"} 0`, `regent_session 1`, `regent_quorum 1`, `regent_servers 3`,
		`regent_nodes{state="up"} 3`, fmt.Sprintf(`regent_certificates_total{by="warden"} %d`, wardens), `regent_exits_total{app="myapp"} 1`, `regent_events_lost_total 0`,
		`regent_renewals_total{outcome="ok"} `, `regent_build_info{cluster="default",node="node2@lxw"`,
	} {
		if !strings.Contains(metrics, line) {
			return line
		}
	}
	return ""
}

// wardens returns how many times a warden has recorded its node's death. The
// result is usually 1, for node1@lxw. It is 0 if the warden was slow and
// another node recorded the death first.
func (g *audited) wardens() (n int) {
	g.T.Helper()
	wait.For(g.T, "a certificate in the history", func() bool {
		out := g.does("events", "--node", "node1@lxw").Out
		n = strings.Count(out, "its warden killed")
		return strings.Contains(out, "certified")
	})
	return n
}

func (g *audited) since(d string) (v verdict, r rig.Result) {
	g.T.Helper()
	r = g.does("verify", "--json", "--since", d)
	if err := json.Unmarshal([]byte(r.Out), &v); err != nil {
		g.T.Fatal(err)
	}
	return v, r
}

// dial connects with the rights of a node.
func (g *audited) dial() *nats.Conn {
	g.T.Helper()
	authority, err := cred.Derive(rig.Cookie(g.T, g.Read("cookie")), "default")
	if err != nil {
		g.T.Fatal(err)
	}
	login, err := authority.Access(cred.Cluster).Options("node3@lxw")
	if err != nil {
		g.T.Fatal(err)
	}
	nc, err := nats.Connect("tls://"+g.clients["node3@lxw"], login...)
	if err != nil {
		g.T.Fatal(err)
	}
	g.T.Cleanup(nc.Close)
	return nc
}

// plantEvent forges an event for an instance that no node has claimed.
func (g *audited) plantEvent() {
	g.T.Helper()
	js, err := jetstream.New(g.dial())
	if err != nil {
		g.T.Fatal(err)
	}
	data, err := json.Marshal(audit.Event{
		Schema: 1, Time: time.Now(), Type: audit.AppStarting, App: "myapp", Node: "node9@lxw", Epoch: 99, Session: "s", Claim: "c", Run: 1,
		By: "node9@lxw", Process: "planted", N: 1, Clock: "another", Mono: 1,
	})
	if err != nil {
		g.T.Fatal(err)
	}
	if _, err := js.Publish(g.T.Context(), "regent.default.event.app_starting.myapp", data); err != nil {
		g.T.Fatal(err)
	}
}

// plantRecord lowers the epoch in the app's record, as if the store had been
// rolled back.
func (g *audited) plantRecord() {
	g.T.Helper()
	js, err := jetstream.New(g.dial())
	if err != nil {
		g.T.Fatal(err)
	}
	bucket, err := js.KeyValue(g.T.Context(), "regent_default")
	if err != nil {
		g.T.Fatal(err)
	}
	entry, err := bucket.Get(g.T.Context(), "app.myapp")
	if err != nil {
		g.T.Fatal(err)
	}
	var rec map[string]any
	if err := json.Unmarshal(entry.Value(), &rec); err != nil {
		g.T.Fatal(err)
	}
	rec["epoch"], rec["high"], rec["owner"] = 1, 1, "node3@lxw"
	data, err := json.Marshal(rec)
	if err != nil {
		g.T.Fatal(err)
	}
	if _, err := bucket.Put(g.T.Context(), "app.myapp", data); err != nil {
		g.T.Fatal(err)
	}
}

func (g *audited) findsViolations() {
	g.T.Helper()
	for _, n := range three {
		g.nodes[n].Says("level=ERROR", "double_owner", "app=myapp")
		wait.For(g.T, n+" counts the alarm", func() bool {
			_, text := g.shown(n, "/metrics")
			return strings.Contains(text, `regent_double_owner_total{app="myapp"} 1`)
		})
	}
	g.runsOn("node1@lxw", "node2@lxw", 1) // the owner rewrites the record, and the app keeps running
	var v verdict
	var r rig.Result
	by := map[string]bool{}
	wait.For(g.T, "the alarms of all nodes are in the history", func() bool {
		v, r = g.verify()
		for _, f := range v.Findings {
			if f.Kind == "alarm" {
				by[string(f.Events[0].By)] = true
			}
		}
		return len(by) == len(three)
	})
	var kinds []string
	for _, f := range v.Findings {
		kinds = append(kinds, f.Kind)
		if f.App != "myapp" || f.Text == "" || len(f.Events)+len(f.Records) == 0 {
			g.T.Errorf("finding %+v", f)
		}
	}
	for _, want := range []string{"without_claim", "epoch_back", "alarm"} {
		if !slices.Contains(kinds, want) {
			g.T.Errorf("no %s among %v", want, kinds)
		}
	}
	if r.Code != 1 || v.OK || !strings.Contains(r.ErrOut, "regent: verify: ") {
		g.T.Errorf("exit code %d, %s", r.Code, r.ErrOut)
	}
	text := g.Run("verify", "--server", "tls://"+g.clients["node2@lxw"])
	for _, want := range []string{"VIOLATIONS", "without_claim: node9@lxw started myapp with epoch 99, but had not claimed that epoch", "of node process planted", "highest 1\n"} {
		if text.Code != 1 || !strings.Contains(text.Out, want) {
			g.T.Errorf("exit code %d, no %q in\n%s", text.Code, want, text.Out)
		}
	}
}
