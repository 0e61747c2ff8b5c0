//go:build linux

package external

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// shop is a cluster of three voters with a few apps, for the tests of the page, of "regent top" and of alerts.
// Each node serves HTTP.
type shop struct {
	*voters
	http  map[string]string
	apps  []string // the nodes start these at their boot
	flags []string // for each node
}

var shopNodes = []string{"node1", "node2", "node3"}

// shopApp prints a line every second. It also prints the file "say", and crashes while the file "crash-APP" or "crash-APP-NODE" exists.
const shopApp = `[ -e "$WORLD/crash-$REGENT_APP" -o -e "$WORLD/crash-$REGENT_APP-$REGENT_NODE" ] && { echo "can't open the database" >&2; exit 3; }
echo "listening, with epoch $REGENT_EPOCH"
n=0
while sleep 1; do
	echo "served request $((n += 1))"
	[ -e "$WORLD/say" ] && cat "$WORLD/say"
done
`

func newShop(t *testing.T) *shop {
	s := &shop{voters: newVoters(t, shopNodes...), http: map[string]string{}, apps: []string{"billing", "mailer", "scheduler", "web"}}
	s.Write("shop.sh", shopApp)
	s.config = fmt.Sprintf(`lease: 20s
hosts: {lxw: 127.0.0.1}
distributed:
  - {app: web, timeout: 2s, nodes: [node1@lxw, node2@lxw, node3@lxw]}
  - {app: billing, timeout: 5s, nodes: [node2@lxw, node3@lxw]}
  - {app: mailer, timeout: 0s, nodes: [node3@lxw, [node1@lxw, node2@lxw]]}
  - {app: scheduler, timeout: 0s, nodes: [node1@lxw, node3@lxw]}
apps:
  web: &app {command: [/bin/sh, %s], env: {WORLD: %s}}
  billing: *app
  mailer: *app
  scheduler: *app
`, s.File("shop.sh"), s.Dir)
	for i, address := range port.Addrs(t, len(shopNodes)) {
		s.http[shopNodes[i]] = address
	}
	return s
}

// open boots the nodes, and waits until all is well.
func (s *shop) open() *shop {
	s.T.Helper()
	s.configure(shopNodes...)
	s.start(shopNodes...)
	clients := map[string]string{}
	for _, name := range shopNodes {
		clients[name+"@lxw"] = strings.TrimPrefix(s.tls(name), "tls://")
	}
	s.UntilAll("the node sees all others", clients, rig.IsReady(len(shopNodes)))
	s.awaitAllWell()
	return s
}

func (s *shop) start(names ...string) {
	for _, name := range names {
		flags := append([]string{"--http", s.http[name], "--log-level", "info"}, s.flags...)
		if s.nodes[name] == nil {
			flags = append(flags, "--new-cluster")
		}
		for _, app := range s.apps {
			flags = append(flags, "--start", app)
		}
		s.boot([]string{name}, flags...)
	}
}

func (s *shop) awaitAllWell() {
	s.T.Helper()
	s.waitStatus("all is well", func(d status.Document) bool {
		for _, a := range d.Apps {
			isSettled := a.Cause == status.CauseBest || a.Cause == status.CausePinned || a.Cause == status.CauseTogether
			if a.State != status.AppRunning || !isSettled && !a.Local() {
				return false
			}
		}
		return len(d.Apps) == len(s.apps) && explain.HeadlineOf(&d).Tone == explain.Normal
	})
}

// ui starts "regent ui", and returns its link.
func (w *world) ui(flags ...string) (p *rig.Process, link string) {
	w.T.Helper()
	p = w.Begin(append([]string{"ui", "--http", port.Addrs(w.T, 1)[0]}, flags...)...)
	wait.For(w.T, "regent ui prints a link", func() bool {
		var whole bool
		link, _, whole = strings.Cut(p.Stdout(), "\n")
		return whole
	})
	return p, link
}

func siteOf(link string) string { return link[:strings.Index(link, "/login")] }

// visitor is a browser without JavaScript.
type visitor struct {
	t    *testing.T
	site string
	http.Client
}

func visit(t *testing.T, link string) *visitor {
	t.Helper()
	v := &visitor{t: t, site: siteOf(link)}
	v.Jar, _ = cookiejar.New(nil)
	v.Transport = &http.Transport{DisableKeepAlives: true}
	v.gets(strings.TrimPrefix(strings.TrimSpace(link), v.site), http.StatusOK, "Log out")
	return v
}

// send posts the form, if there is one.
func (v *visitor) send(path, form string) (code int, body string) {
	v.t.Helper()
	request, _ := http.NewRequest(http.MethodGet, v.site+path, strings.NewReader(form))
	if form != "" {
		request.Method = http.MethodPost
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	answer, err := v.Do(request)
	if err != nil {
		v.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	text, _ := io.ReadAll(answer.Body)
	return answer.StatusCode, string(text)
}

// gets loads a page until it has the code and matches the pattern.
func (v *visitor) gets(path string, code int, pattern string) (body string) {
	v.t.Helper()
	got := 0
	defer func() {
		if v.t.Failed() {
			v.t.Logf("%s: %d\n%s", path, got, body)
		}
	}()
	wait.For(v.t, path+" shows "+pattern, func() bool {
		got, body = v.send(path, "")
		return got == code && regexp.MustCompile(pattern).MatchString(body)
	})
	return body
}

// previews returns the form that confirms an action.
func (v *visitor) previews(action, pattern string) string {
	v.t.Helper()
	return action + "&seen=" + regexp.MustCompile(`name="seen" value="(\w+)"`).FindStringSubmatch(v.gets("/do?"+action, http.StatusOK, pattern))[1]
}

func (v *visitor) posts(form string, code int, pattern string) {
	v.t.Helper()
	if got, body := v.send("/do", form); got != code || !regexp.MustCompile(pattern).MatchString(body) {
		v.t.Fatalf("%s: want %d and %q, got %d:\n%s", form, code, pattern, got, body)
	}
}
