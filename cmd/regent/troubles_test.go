package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/troubled"
	"github.com/regent/regent/tests/kit/wait"
)

func TestEveryViewShowsEveryKindOfTrouble(t *testing.T) {
	if found := explain.Troubles(troubled.Well()); len(found) > 0 {
		t.Fatalf("a cluster that is well has %+v", found)
	}
	nc := natstest.Connect(t, "", nats.InProcessServer(natstest.Start(t, &server.Options{DontListen: true})))
	troubled.Walk(t, func(t *testing.T, sent *status.Document, example trouble.Trouble) {
		shows := func(view, text, want string) {
			t.Helper()
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q:\n%s", view, want, text)
			}
		}
		watcher := watchNode(t, nc, sent)
		var picture remote.Picture
		wait.For(t, "the status has arrived", func() bool {
			picture = watcher.Look(t.Context(), 0)
			return !picture.Taken.IsZero() && !picture.Outdated
		})
		d := picture.Document
		want := explain.Troubles(d).Of(example.Kind)[0] // its times are in the zone of the reader

		verdict := explain.Check(d)
		asJSON, _ := json.Marshal(verdict)
		shows("status", statusText(d, noColours), want.Sentence())
		shows("the check", checkText(verdict.Troubles), want.Sentence())
		shows("the JSON", string(asJSON), fmt.Sprintf(`{"kind":%q,"level":%q`, want.Kind, want.Level))
		if (verdict.Level == explain.AllWell) != (want.Level == trouble.Notice) || want.Level == trouble.Down && verdict.Level != explain.AppDown {
			t.Errorf("the check exits with %d for the level %s", verdict.Level, want.Level)
		}
		if want.Kind != trouble.SpareDown { // that node has nothing to do with any app
			shows("why", new(explain.WhyOf(d, &d.Apps[0])).Text(), want.Brief())
		}
		findings := slices.DeleteFunc(doctor.Cluster(d), func(c doctor.Check) bool { return c.Kind != want.Kind || c.Result == doctor.OK || c.Hint == "" })
		shows("doctor", doctor.NewReport(findings).Text(oneLine), cmp.Or(want.Diagnosis, want.Brief()))
		shows("top", strings.Join(picture.Headline.Problems, "\n"), want.Sentence()) // package top tests its screen in the same way
		page, metrics := browse(t, watcher, d)
		shows("the page", page, want.Sentence())
		shows("the metrics", metrics, fmt.Sprintf(`regent_trouble{app=%q,kind=%q,level=%q,node=%q} 1`, want.App, want.Kind, want.Level, want.Node))
		if strings.Contains(page, "All is well") {
			t.Error("the page says that all is well")
		}
	})
}

// watchNode starts a node that answers each request with this status.
func watchNode(t *testing.T, nc *nats.Conn, d *status.Document) *remote.Watcher {
	svc, err := service.Start(service.Options{
		Conn: nc, Cluster: "c", Node: d.Node, Version: "1.0.0", Logger: slog.New(slog.DiscardHandler), CanWrite: func() bool { return true }, OnBusy: func() {},
		Handle: func(context.Context, service.Call) (any, error) { return d, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = svc.Stop() })
	return remote.NewWatcher(remote.Client{Service: service.Client{Conn: nc, Cluster: "c"}, Local: []node.Name{d.Node}})
}

type scrapedNode struct {
	web.Node
	doc *status.Document
}

func (n scrapedNode) Values() web.Values {
	return web.Values{Status: &machine.Status{}, Troubles: explain.Troubles(n.doc)}
}

// browse returns the text of the first page, and the metrics.
func browse(t *testing.T, watcher *remote.Watcher, d *status.Document) (text, metrics string) {
	l, err := web.Listen("127.0.0.1:0", web.Exposure{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	page, site := web.NewPage(l, ""), "http://"+l.Addr().String()
	defer page.Close()
	handler := web.NodeHandler(page, web.NewMetrics[string](nil, nil), scrapedNode{doc: d})
	var cookies []*http.Cookie
	get := func(url string) string {
		r, w := httptest.NewRequest("GET", url, nil), httptest.NewRecorder()
		r.RemoteAddr = "127.0.0.1:5000"
		for _, c := range cookies {
			r.AddCookie(c)
		}
		handler.ServeHTTP(w, r)
		cookies = append(cookies, w.Result().Cookies()...)
		return w.Body.String()
	}
	token, hash := web.NewToken()
	page.Admit(hash, web.Visitor{Name: "alice", Watcher: watcher, Role: func() (access.Role, error) { return access.Viewer, nil }})
	get(web.Link(site, token))
	wait.For(t, "the page is up to date", func() bool {
		text = get(site + "/")
		return !strings.Contains(text, `class="outdated"`)
	})
	return html.UnescapeString(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(text, "")), get(site + "/metrics")
}
