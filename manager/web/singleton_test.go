package web

import (
	"strings"
	"testing"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

var deadWorker = status.App{Name: "worker", Singleton: true, State: status.AppFailed, Cause: status.CauseNoCandidate, Epoch: 2, Error: "its <machine> is lost"}

func TestAFailedSingletonIsRed(t *testing.T) {
	doc := crowd(0, 1, "")
	doc.Singletons = []status.App{deadWorker}
	s := newSite(t, doc, Exposure{})
	_, cookie := s.logIn(s.url)
	var pages strings.Builder
	pages.WriteString(s.ask("GET", s.url, "Cookie", header(cookie)).Body.String())

	doc.ShowSingletons()
	v := &appView{Name: "worker", Row: &explain.Row{App: &deadWorker, Tone: explain.Alarm}, Why: explain.WhyOf(doc, &deadWorker)}
	v.setMoves(explain.Moves([]audit.Event{
		{Type: audit.Claimed, App: "worker", Node: "pid1@h", Epoch: 1},
		{Type: audit.AppStarting, App: "worker", Node: "pid1@h", Epoch: 1},
		{Type: audit.Claimed, App: "worker", Node: "pid2@h", Epoch: 2},
	}, "worker"))
	if err := templates().ExecuteTemplate(&pages, "app", newFrame(visitAs(access.Viewer, "/"), remote.Picture{Document: doc}, v)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`class="strip alarm"`, `<tr id="a-worker" class="alarm">`, `<p>its &lt;machine&gt; is lost</p>`,
		`<a href="/apps/worker"><code>regent why worker</code></a>`, `<a href="/events?app=worker"><code>`,
		`<a href="#m1">epoch 1`, `class="ended alarm">epoch 2`, `class="ended alarm">failed`,
	} {
		if !strings.Contains(pages.String(), want) {
			t.Errorf("the pages lack %s:\n%s", want, &pages)
		}
	}
}
