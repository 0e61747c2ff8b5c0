//go:build linux && screens

package external

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// Things go wrong, and a person looks at the page. It must not look better than the cluster is, and its advice must work.

// withReport adds a job. Each run waits for the file "status", and exits with the number in it.
func (s *shop) withReport() *shop {
	s.Write("report.sh", `until [ -s "$WORLD/status" ]; do sleep 0.1; done; code=$(cat "$WORLD/status"); rm "$WORLD/status"; exit $code`)
	s.config = strings.Replace(s.config, "apps:\n", "  - {app: report, timeout: 0s, nodes: [node1@lxw, node2@lxw]}\napps:\n", 1)
	s.config += fmt.Sprintf("  report: {command: [/bin/sh, %s], env: {WORLD: %s}, schedule: '0 0 29 2 *'}\n", s.File("report.sh"), s.Dir)
	s.apps = append(s.apps, "report")
	return s
}

// labels returns what the style puts before each element that a selector finds.
func (b *browser) labels(selector string) string {
	b.t.Helper()
	const script = `[...document.querySelectorAll(%q)].map(e => getComputedStyle(e, "::before").content).join("")`
	return eval[string](b, fmt.Sprintf(script, selector))
}

func TestPageTellsTheOutcome(t *testing.T) {
	t.Parallel()
	s := newShop(t).withReport().open()
	_, link := s.ui()
	site, b := siteOf(link), newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)

	// A run has no result until it ends, and the previews name it meanwhile.
	b.press("a-report", "report")
	b.press("main", "Run now")
	b.press("confirm", "Run report now")
	b.sees("#result.warning", "the run of report is under way on node1@lxw")
	run := b.location()
	const underWay = `report: the run triggered at [^.]* is under way on node1@lxw`
	for action, effect := range map[string]string{
		"stop&app=report":                    ", and is interrupted",
		"drain&node=node1@lxw":               ". The move waits for it",
		"takeover&app=report&node=node2@lxw": ". The move waits for it",
	} {
		b.open(site + "/do?do=" + action)
		b.sees("#confirm", underWay+effect)
	}
	if _, errOut, _ := s.run("drain", "node1@lxw", "--dry-run"); !strings.Contains(errOut, "is under way on node1@lxw. The move waits for it") {
		t.Errorf("the command line does not name the run: %q", errOut)
	}
	b.open(run)
	s.Write("status", "7")
	b.sees("#result.alarm", `That has failed. report: the run triggered at \S+ \S+ \S+ has failed on node1@lxw: .*with status 7`)
	b.sees("#strip", "regent trigger report")
	b.press("strip", "regent trigger report")
	s.Write("status", "0")
	b.press("confirm", "Run report now")
	b.sees("#result:not(.alarm, .warning)", "^Done: the run of report has succeeded on node1@lxw")

	// The app exits at once on the node that it is moved to, and later on all nodes.
	s.Write("crash-billing-node3@lxw", "")
	b.open(site)
	b.press("a-billing", "node3@lxw")
	b.press("confirm", "Move billing to node3@lxw")
	b.sees("#result.alarm", "has (failed|not lasted).*node3@lxw.*with status 3")
	b.isAccessible()
	b.press("next", "Logs")
	b.sees("#log", "node3@lxw can't open the database")
	b.sees("#why", "billing runs on node2@lxw, epoch 3")
	s.must("stop", "billing")
	s.Write("crash-billing", "")
	b.open(site + "/do?do=start&app=billing")
	b.press("confirm", "Start billing")
	b.sees("#result.alarm", "with status 3")
	b.press("next", "Why?")
	b.sees("#m2", "Epoch 2 on node3@lxw failed .*(exited|start failed).* with status 3")
	b.sees(".lanes td a.alarm", "epoch 4: failed")
	b.sees(".lanes td a:not(.ended)", "^epoch 1 epoch 3$")
	b.isAccessible()

	// A refusal has its reason and its steps.
	s.must("permit", "scheduler", "false", "--on", "node3@lxw")
	b.open(site + "/apps/scheduler") // the page hears of that a moment later, and a preview is not live
	b.sees("main", "not permitted to run the app")
	b.open(site + "/do?do=drain&node=node1@lxw")
	b.sees("#confirm", "not possible: some apps can't move.* scheduler can't move: .* web would move to node2@lxw")
	b.press("confirm", "regent why scheduler")
	b.press("forecast", "regent permit scheduler true --on node3@lxw")
	b.press("confirm", "Permit scheduler on node3@lxw")
	b.sees("#result", "^Done. scheduler permitted at node3@lxw")

	// A confirmation that comes too late is refused, and the browser can go back to that.
	b.open(site + "/do?do=stop&app=mailer")
	s.must("stop", "mailer")
	b.press("confirm", "Stop mailer")
	b.sees("#confirm", "Nothing was done")
	b.press("confirm", "Back to the apps")
	b.leaves("eval", "history.back(), true")
	b.sees("#confirm", "Stop mailer This is not possible: .*stopped")
	s.must("start", "mailer")

	// The repair needs no terminal.
	s.Remove(s.File("crash-billing"))
	s.Remove(s.File("crash-billing-node3@lxw"))
	b.open(site + "/apps/billing")
	b.press("main", "Reset")
	b.press("confirm", "Reset billing")
	b.sees("#result:not(.alarm, .warning)", "^Done. billing reset at node2@lxw")
	b.sees("#strip", "^All is well")

	// So does the end of a singleton.
	s.run("run", "import", "--cluster", s.cluster, "--once", "--", "false")
	b.sees("#strip", "import")
	b.open(site + "/apps/import")
	b.press("why", "regent forget import")
	b.press("confirm", "Forget import")
	b.sees("#result", "^Done. import is forgotten")
	b.sees("#strip", "^All is well")

	b.open(site + "/events?node=NODE3&kind=claimed")
	b.sees("tbody", "claimed billing node3@lxw epoch 2")
	b.open(site + "/events?node=node")
	b.press("choices", "node2@lxw")
	b.sees("tbody", "billing node2@lxw")
}

// throughProxy returns a TLS proxy for the page of node1, and a browser that trusts it. Call it before the nodes boot.
func (s *shop) throughProxy(t *testing.T) (site string, b *browser) {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.http["node1"]})
	forward.ErrorLog = log.New(io.Discard, "", 0) // the test kills the node
	proxy := httptest.NewTLSServer(forward)
	t.Cleanup(proxy.Close)
	// Browsers resolve this name by themselves, and the page takes it for that of another machine.
	host := strings.Replace(proxy.Listener.Addr().String(), "127.0.0.1", "regent.localhost", 1)
	s.flags = []string{"--http-host", host}
	key := sha256.Sum256(proxy.Certificate().RawSubjectPublicKeyInfo)
	return "https://" + host, newBrowser(t, "-trust", base64.StdEncoding.EncodeToString(key[:]))
}

func TestPageTellsTheTruthOnAPhoneThroughAProxy(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	site, b := s.throughProxy(t)
	s.open()
	b.do("resize", "390", "800")
	b.open(strings.TrimSpace(s.must("ui", "--on", "node1@lxw")))
	b.sees("#strip", "^All is well")
	if b.location() != site+"/" {
		t.Fatalf("the login has led to %s, and not to the proxy", b.location())
	}

	// Each value has its label.
	for _, page := range []struct{ path, cells, labels string }{
		{"/nodes", "#n-node1\\@lxw td:not(:last-child)", `"State: ""Runs: ""If it goes down: ""Version: "`},
		{"/events?app=web&kind=claimed", "tbody tr:first-child td + td", `"Kind: ""App: ""Node: ""Details: "`},
		{"/apps/web", "#n-node2\\@lxw td:not(:last-child)", `"Now: ""If this node goes down: "`},
		{"/", "#a-web td", `"State: ""Nodes, best first:""If its node goes down: "`},
	} {
		b.open(site + page.path)
		if got := b.labels(page.cells); got != page.labels {
			t.Errorf("%s has the labels %s, want %s", page.path, got, page.labels)
		}
	}

	// The log is one tap away, and stands still while somebody reads.
	s.Write("say", strings.Repeat("busy\n", 40)+"oops: regent why web. \n"+"a"+strings.Repeat("é", 300)+"\n")
	b.click("a-web", "logs")
	if top := eval[float64](b, `document.getElementById("log").getBoundingClientRect().top`); top < 0 || top > 400 {
		t.Errorf("the log begins %v pixels below the top of the window", top)
	}
	b.sees("#log", `oops: regent why web\. .*é…`)
	if strings.Contains(b.text("#log"), "\ufffd") || b.text("#log a, #log code") != "" {
		t.Errorf("the log has a broken character or a link: %s", b.text("#log"))
	}
	eval[float64](b, `document.getElementById("log").scrollTop = -300`)
	b.sees("#log-held", "stands still")
	read := b.text("#log")
	s.Write("say", "news\n")
	wait.For(t, "the page has got the new lines", func() bool { return eval[bool](b, `latest.includes("news</p>")`) })
	if b.text("#log") != read || eval[float64](b, `document.getElementById("log").scrollTop`) != -300 {
		t.Error("the log has moved")
	}
	eval[float64](b, `document.getElementById("log").scrollTop = 0`)
	b.sees("#log", "news")
	s.Remove(s.File("say"))

	// An action passes the proxy. What the person types stays text.
	b.open(site + "/do?do=stop&app=mailer")
	b.do("focus", "[name=reason]")
	b.do("type", "see: regent stop web. Thanks")
	b.press("confirm", "Stop mailer")
	b.sees("#result", "^Done")
	b.sees("#a-mailer", `see: regent stop web\. Thanks`)
	b.sees("#a-mailer code", "^regent start mailer$")
	b.press("a-mailer", "regent start mailer")
	b.press("confirm", "Start mailer")
	b.sees("#result", "^Done. mailer runs on node3@lxw")

	// Without its node, the page makes no claim about the cluster.
	b.open(site)
	b.sees("#strip", "^All is well")
	s.nodes["node1"].Kill()
	b.sees("#offline", "^Not live .*can't reach regent")
	if text := b.text("body"); strings.Contains(text, "All is well") || strings.Contains(text, "quorum ok") {
		t.Errorf("the page still says: %s", text)
	}
	b.isAccessible()

	// A viewer learns why there are no buttons, and why the picture has ended.
	s.must("cookie", "creds", "--role", "viewer", "--name", "vera", "--dir", "vera")
	_, link := s.ui("--creds", "vera")
	b.open(link)
	b.sees("#read-only", "the role viewer, which may only read")
	s.must("cookie", "revoke", "vera")
	b.sees("body", "Not live .*The cluster refuses this login .*revoked")
}
