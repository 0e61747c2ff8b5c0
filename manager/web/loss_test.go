package web

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestAMoveToAnIncompleteCopyNeedsConsent(t *testing.T) {
	doc := crowd(1, 2, "")
	doc.Apps[0].DataOn, doc.Apps[0].Candidates[1].Incomplete = "n0@h", true
	s := newSite(t, doc, Exposure{})
	_, cookie := s.logIn(s.url)
	const move = "do=takeover&app=app0&node=n1@h"
	preview := s.ask("GET", s.url+"/do?"+move, "Cookie", header(cookie)).Body.String()
	if !strings.Contains(preview, "would lose its latest writes") || !strings.Contains(preview, `name="lose_data"`) {
		t.Fatal(preview)
	}
	seal := regexp.MustCompile(`name="seen" value="(\w+)"`).FindStringSubmatch(preview)[1]
	confirm := func(more string, want int) {
		t.Helper()
		r := httptest.NewRequest("POST", s.url+"/do", strings.NewReader(move+"&seen="+seal+more))
		r.RemoteAddr = "127.0.0.1:5000"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.AddCookie(cookie)
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("with %q: got %d, want %d: %s", more, w.Code, want, w.Body)
		}
	}
	confirm("", http.StatusConflict)
	confirm("&lose_data=true", http.StatusSeeOther)
}
