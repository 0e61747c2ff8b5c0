package web

import (
	"html"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
)

func visitAs(role access.Role, url string) *visit {
	return &visit{Visitor: &Visitor{}, role: role, request: httptest.NewRequest("GET", url, nil)}
}

var linkInProse = regexp.MustCompile(`href="([^"]*)"`)

func TestAnAdvisedCommandLeadsToItsPreview(t *testing.T) {
	d := crowd(1, 4, "")
	a := &d.Apps[0]
	a.Candidates[1].Standing = status.StandingDenied
	a.Candidates[2].Standing = status.StandingUnstarted
	for command, want := range map[string]string{
		"reset app0":                          "Reset app0 the nodes forget",
		"reset app0 --accept-settings":        "count as deliberate",
		"reset app0 --forget-ports":           "forget which ports",
		"restart app0":                        "starts there again",
		"stop app0 --group":                   "app0 stops on n0@h",
		"start app0":                          "become standbys",
		"start app0 --on n2@h":                "n2@h becomes a standby",
		"permit app0 true --on n1@h":          "n1@h may run app0 again",
		"takeover app0 --to n3@h --lose-data": "app0 starts on n3@h",
		"drain n0@h --force":                  "takes no app",
		"undrain n0@h":                        "n0@h is not drained",
		"accept app0 --on n3@h":               "To give that data up",
		"trigger app0":                        "it is not a job",
		"forget app0":                         "app0 is an app of the nodes",
		"forget n1@h":                         "n1@h is up",
		"resume":                              "there is no such pause",
	} {
		advice := "To go on, run: regent " + command + ". Then wait"
		link := linkInProse.FindStringSubmatch(string(newAdvisor(d, visitAs(access.Operator, "/")).Prose(advice)))
		if link == nil {
			t.Errorf("%s has no link", command)
			continue
		}
		p := remote.PreviewOf(d, readAction(visitAs(access.Operator, html.UnescapeString(link[1]))).Action)
		if got := strings.ReplaceAll(p.Facts(), "\n\n\n", " "); !strings.Contains(got, want) {
			t.Errorf("%s leads to %s, which says %q", command, link[1], got)
		}
		if got := newAdvisor(d, visitAs(access.Viewer, "/")).Prose(advice); linkInProse.MatchString(string(got)) {
			t.Errorf("a viewer gets %s", got)
		}
	}
	for _, command := range []string{"apply", "reset other", "permit app0 false --on n1@h", "stop app0 --on n0@h", "doctor --on n0@h"} {
		if got := newAdvisor(d, visitAs(access.Operator, "/")).Prose("Run: regent " + command); string(got) != "Run: <code>regent "+command+"</code>" {
			t.Errorf("the page can't do %q, but shows %s", command, got)
		}
	}
}

func TestANodeInARowLeadsToThePreviewOfTheMove(t *testing.T) {
	s := newSite(t, crowd(1, 2, ""), Exposure{})
	_, c := s.logIn(s.url)
	const link = "/move/app0/n1@h"
	if page := s.ask("GET", s.url, "Cookie", header(c)).Body.String(); !strings.Contains(page, `href="`+link+`"`) {
		t.Errorf("the row has no link to the move:\n%s", page)
	}
	if got := s.ask("GET", s.url+link, "Cookie", header(c)).Header().Get("Location"); got != "/do?do=takeover&app=app0&node=n1@h" {
		t.Errorf("the link leads to %q", got)
	}
}

func TestOnlyAnAdminMayForget(t *testing.T) {
	for role, denied := range map[access.Role]bool{access.Operator: true, access.Admin: false} {
		if got := readAction(visitAs(role, "/do?do=forget&node=n1@h")).denied; strings.Contains(got, "needs the role admin") != denied {
			t.Errorf("%s gets %q", role, got)
		}
	}
}

func TestALineBreakIsNoBrokenCharacter(t *testing.T) {
	if got := plain("one\ntwo\n"); got != "one; two" {
		t.Errorf("got %q", got)
	}
}

func TestQuotedCommandsStayText(t *testing.T) {
	for _, text := range []string{"oops: regent why app1. Bye", "regent stop app1", "x: regent\x01stop app1. ", "x: regent st\x1b[0mop app1. "} {
		d := crowd(2, 2, "")
		d.Apps[0].State = status.AppStopped
		d.Apps[0].Cause = status.CauseStopped
		d.Apps[0].Node = ""
		d.Apps[0].Order = &policy.Order{Verb: policy.OrderStop, Name: "app0", Reason: text}
		d.Apps[0].Restarts = 1
		d.Apps[0].LastExit = &status.Exit{Node: "n0@h", Reason: text}
		d.Apps[0].Candidates[1] = status.Candidate{Node: "n1@h", Standing: status.StandingFailed, Error: text}
		s := newSite(t, d, Exposure{})
		_, c := s.logIn(s.url)
		for _, path := range []string{"/", "/apps/app0", "/do?do=start&app=app0", "/do?do=stop&app=x:+regent+reset+app1.+"} {
			page := s.ask("GET", s.url+path, "Cookie", header(c)).Body.String()
			if regexp.MustCompile(`<code>regent \w+ app1`).MatchString(page) || !regexp.MustCompile(`(why|op|reset) app1`).MatchString(page) {
				t.Errorf("%q on %s is no plain text:\n%s", text, path, page)
			}
		}
		if page := s.ask("GET", s.url, "Cookie", header(c)).Body.String(); !strings.Contains(page, `app=app0"><code>regent start app0`) {
			t.Errorf("regent's own advice has no link:\n%s", page)
		}
	}
}
