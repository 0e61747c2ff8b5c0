//go:build linux

package external

import (
	"net/http"
	"strings"
	"testing"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
)

// These tests use the page without a browser, so also without JavaScript. page_test.go has those with a browser.

func TestPageOfANodeKeepsToTheRoles(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := newShop(t).open()
	login := func(role, name string) *visitor {
		s.must("cookie", "creds", "--role", role, "--name", name, "--dir", name)
		return visit(t, s.must("ui", "--on", "node3@lxw", "--creds", name))
	}
	vera, otto, holder := login("viewer", "vera"), login("operator", "otto"), visit(t, s.must("ui", "--on", "node2@lxw"))
	stranger := &visitor{t: t, site: otto.site}
	stranger.gets("/", http.StatusUnauthorized, "regent ui --on node3@lxw")
	for _, path := range []string{"/metrics", "/healthz", "/readyz"} {
		stranger.gets(path, http.StatusOK, ".")
	}

	const toNode2, toNode3 = "do=takeover&app=web&node=node2@lxw", "do=takeover&app=web&node=node3@lxw"
	first, second := otto.previews(toNode2, "web stops on node1@lxw"), holder.previews(toNode3, "web stops on node1@lxw")
	if page := vera.gets("/apps/web", http.StatusOK, "Logs need the role operator"); strings.Contains(page, "/do?") || strings.Contains(page, "listening") {
		t.Errorf("a viewer gets buttons or logs:\n%s", page)
	}
	vera.posts(first, http.StatusForbidden, "may only read")
	stranger.posts(first, http.StatusUnauthorized, "Log in")
	otto.gets("/apps/web", http.StatusOK, "listening, with epoch 1")

	otto.posts(first, http.StatusOK, "Move web to node2@lxw")
	vera.gets("/apps/web", http.StatusOK, `web runs on node2@lxw(?s:.*)takeover, by otto \(operator\) from 127.0.0.1 through the page of node3@lxw`)
	holder.posts(second, http.StatusConflict, `has changed since you saw the preview(?s:.*)web stops on node2@lxw`)

	pause := otto.previews("do=pause", "no app fails over")
	s.must("cookie", "revoke", "otto")
	otto.gets("/", http.StatusUnauthorized, "Log in")
	otto.posts(pause, http.StatusUnauthorized, "Log in")

	s.nodes["node1"].Kill()
	s.nodes["node2"].Kill()
	vera.gets("/events", http.StatusOK, `No quorum(?s:.*)comes from the files of node3@lxw(?s:.*)takeover`)
}

func TestPageOnAnExternalNATS(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w, s := withRoles(t, rig.JetStream)
	letIn(s, w.makeLogin(s, "operator", "otto"))
	_, link := w.ui("--creds", "otto")
	otto := visit(t, link)
	otto.gets("/apps/"+app, http.StatusOK, `myapp runs on node1@lxw(?s:.*)Epoch 1 on node1@lxw`)
	otto.posts(otto.previews("do=stop&app="+app, "myapp stops on node1@lxw")+"&reason=<b>backup", http.StatusOK, "Stop myapp")
	otto.gets("/", http.StatusOK, `otto \(operator\).*&lt;b&gt;backup`)
	s.Terminate()
	otto.gets("/", http.StatusOK, `The cluster does not answer(?s:.*)this picture is from(?s:.*)myapp`)
}

func TestPageRunsAJobNow(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	h := rig.NewHost(t)
	h.Configure("c.yaml", "servers: [node1@lxw]\napps: {report: {command: [echo, reported], schedule: '0 0 29 2 *'}}\n", "node1@lxw")
	h.Begin("node", "--sname", "node1@lxw", "--config", "c.yaml", "--data", h.File("data"), "--start", "report", "--http", "127.0.0.1:0")
	rig.AwaitStatus(t, "the job has an owner", func() (status.Document, error) { return h.Status() }, rig.IsReady(1, "report"))
	v := visit(t, h.Must("ui", "--on", "node1@lxw"))
	v.gets("/apps/report", http.StatusOK, "Run now")
	v.posts(v.previews("do=trigger&app=report", "one run of report starts on node1@lxw"), http.StatusOK, "Run report now")
	v.gets("/apps/report", http.StatusOK, "has succeeded(?s:.*)reported")
}
