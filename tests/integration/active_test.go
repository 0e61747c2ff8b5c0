//go:build linux

package integration

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

func ask(method, url string) (code int, body string) {
	request, _ := http.NewRequest(method, url, nil) // the tests pass valid URLs
	request.Close = true
	reply, err := (&http.Client{Timeout: wait.Patience}).Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer reply.Body.Close()
	text, _ := io.ReadAll(reply.Body)
	return reply.StatusCode, string(text)
}

// The app's port answers on all machines, so only /active/web can lead HAProxy to the owner.
func TestLoadBalancerFollowsTheApp(t *testing.T) {
	t.Parallel()
	g := &guarded{host: newHost(t), nodes: map[string]*rig.Process{}}
	g.clients = g.Configure("three.yaml", `distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw, node3@lxw]}]
apps:
  myapp:
    command: [sh, -c, "trap 'touch stopping; until [ -e go ]; do sleep 0.02; done; exit' TERM; touch began; sleep 1000 & wait"]
    ready: {exec: [test, -e, ready]}
    start_timeout: 10m
    stop: {timeout: 10m}`, three...)
	addresses := port.Addrs(t, 4)
	page, err := os.ReadFile("../../docs/sites.md")
	rig.Check(t, err)
	recipe := string(regexp.MustCompile("(?s)```haproxy\n(.*?)```").FindSubmatch(page)[1])
	recipe = strings.NewReplacer("bind :80", "bind "+addresses[3], "/active/web", "/active/myapp").Replace(recipe)
	for i, n := range three {
		app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, n) }))
		t.Cleanup(app.Close)
		_, checkPort, _ := strings.Cut(addresses[i], ":")
		recipe = strings.Replace(recipe, fmt.Sprintf("%c:8080 port 9180", 'a'+i), app.Listener.Addr().String()+" port "+checkPort, 1)
		g.boot(n, "--http", addresses[i])
	}
	answers := func(node int, path string, want int) {
		t.Helper()
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
			if code, text := ask(method, "http://"+addresses[node]+path); code != want {
				t.Fatalf("%s %s on %s: %d %s", method, path, three[node], code, text)
			}
		}
	}
	exists := func(file string) {
		t.Helper()
		wait.For(t, "the app has written "+file, func() bool { _, err := os.Stat(g.File(file)); return err == nil })
	}

	exists("began")
	for _, address := range addresses[:3] {
		wait.For(t, "the node answers", func() bool { code, _ := ask(http.MethodGet, "http://"+address+"/healthz"); return code == 200 })
	}
	for i := range three {
		answers(i, "/active/myapp", 503)
	}
	g.Write("ready", "")
	g.Write("go", "")
	g.Ready(g.clients, "myapp")
	g.Until("myapp runs on node1", g.clients[three[0]], func(d manager.ClusterStatus) bool {
		return d.Apps[0].State == "running" && d.Apps[0].Node == "node1@lxw"
	})
	answers(0, "/active/myapp", 200)
	answers(1, "/active/myapp", 503)
	for _, path := range []string{"/active", "/active/", "/active/other", "/active/myapp/", "/active/%ff%0a"} {
		answers(0, path, 503)
	}

	g.Remove("go")
	_ = os.Remove(g.File("stopping"))
	takeover := g.Begin("takeover", "myapp", "--to", three[1], "--timeout", "1h")
	exists("stopping")
	answers(0, "/active/myapp", 503)
	answers(1, "/active/myapp", 503)
	g.Write("go", "")
	takeover.Exits(0)
	answers(1, "/active/myapp", 200)

	haproxy, err := exec.LookPath("haproxy")
	if err != nil {
		t.Skip("SKIPPED: haproxy is not here")
	}
	rig.Start(t, g.Command(haproxy, "-db", "-f", g.Write("haproxy.cfg", "global\n    maxconn 50\n"+recipe)))
	reaches := func(node string) {
		t.Helper()
		inRow := 0 // with several servers up, HAProxy would use them in turn
		wait.Seeing(t, "clients reach only "+node, func() (string, bool) {
			_, text := ask(http.MethodGet, "http://"+addresses[3])
			if inRow++; text != node {
				inRow = 0
			}
			return text, inRow > len(three)
		})
	}
	reaches(three[1])
	g.nodes[three[1]].Kill()
	reaches(three[0])
}

func TestNodeBootsAndReloadsWithACommandWhoseWorkEscapes(t *testing.T) {
	t.Parallel()
	const app = "\napps: {myapp: {command: [sh, -c, 'exec sleep 1000; %s']}}"
	m := newHost(t)
	client := m.Configure("one.yaml", oneNode+fmt.Sprintf(app, "/usr/bin/docker run x"), "node1@lxw")
	node := m.beginNode1()
	node.Says("the command uses docker")
	m.Ready(client)
	for _, command := range [][]string{{"config", "check", "one.yaml"}, {"apply", "--yes"}, {"doctor"}, {"run", "job", "--", "sh", "-c", "exit; docker run x"}} {
		if r := m.Run(command...); !strings.Contains(r.Out+r.ErrOut, "the command uses docker") || !strings.Contains(r.Out+r.ErrOut, "the key compose") {
			t.Errorf("%v: %+v", command, r)
		}
	}
	m.Write("one.yaml", strings.Replace(m.Read("one.yaml"), "/usr/bin/docker run", "systemctl start", 1))
	m.Fails(1, []string{"nothing was changed", "the key unit"}, "apply", "--yes")
	m.Must("reload")
	node.Says("the command uses systemctl")
}
