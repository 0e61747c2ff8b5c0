package web

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// These tests give the page a node that says anything. tests/external uses real nodes and a real browser.

type site struct {
	*Page
	t        *testing.T
	url      string
	nc       *nats.Conn
	visitor  Visitor
	statuses atomic.Int32
	revoked  atomic.Bool
}

func newSite(t *testing.T, doc *status.Document, e Exposure) *site {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := &site{t: t, nc: natstest.Connect(t, "", nats.InProcessServer(natstest.Start(t, &server.Options{DontListen: true})))}
	log := slog.New(slog.DiscardHandler)
	svc, err := service.Start(service.Options{
		Conn: s.nc, Cluster: "c", Node: "n1@h", Version: "1.0.0", Logger: log, CanWrite: func() bool { return true }, OnBusy: func() {},
		Handle: func(context.Context, service.Call) (any, error) { s.statuses.Add(1); return doc, nil },
	})
	must(err)
	t.Cleanup(func() { _ = svc.Stop() })
	l, err := Listen("127.0.0.1:0", e)
	must(err)
	s.Page, s.url = NewPage(l, "ask for a link"), "http://"+l.Addr().String()
	t.Cleanup(Serve(l, s.Page, log))
	client := remote.Client{Service: service.Client{Conn: s.nc, Cluster: "c"}, Local: []node.Name{"n1@h"}}
	s.visitor = Visitor{Name: "alice", Watcher: remote.NewWatcher(client), Role: func() (access.Role, error) {
		if s.revoked.Load() {
			return "", access.ErrRevoked
		}
		return access.Operator, nil
	}}
	return s
}

// ask sends a request from this machine. The pairs are headers, "Host" and "RemoteAddr".
func (s *site) ask(method, url string, pairs ...string) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest(method, url, nil), httptest.NewRecorder()
	r.RemoteAddr, r.URL.Path = "127.0.0.1:5000", cmp.Or(r.URL.Path, "/")
	for i := 0; i < len(pairs); i += 2 {
		switch pairs[i] {
		case "Host":
			r.Host = pairs[i+1]
		case "RemoteAddr":
			r.RemoteAddr = pairs[i+1]
		default:
			r.Header.Set(pairs[i], pairs[i+1])
		}
	}
	// The page waits only briefly for its first status. On a slow machine, ask again, as a browser does.
	wait.For(s.t, "the first status", func() bool {
		w = httptest.NewRecorder()
		s.ServeHTTP(w, r)
		return method != "GET" || !strings.Contains(w.Body.String(), "No picture yet")
	})
	if strings.HasPrefix(w.Body.String(), notShown) { // the status code is sent before the template runs
		s.t.Errorf("%s: %s", url, w.Body)
	}
	return w
}

func (s *site) logIn(at string) (link string, c *http.Cookie) {
	token, hash := NewToken()
	s.Admit(hash, s.visitor)
	link = Link(at, token)
	return link, s.ask("GET", link).Result().Cookies()[0]
}

func header(c *http.Cookie) string { return c.Name + "=" + c.Value }

func crowd(apps, nodes int, text string) *status.Document {
	d := &status.Document{Cluster: "c", Node: "n1@h", Quorum: status.Quorum{OK: true}}
	var all []node.Name
	for i := range nodes {
		all = append(all, node.Name(fmt.Sprintf("n%d@h%s", i, text)))
		d.Nodes = append(d.Nodes, status.Node{Name: all[i], State: status.NodeUp, Version: text})
	}
	for i := range apps {
		a := status.App{Name: policy.App(fmt.Sprint("app", i, text)), State: status.AppRunning, Node: all[i%nodes], TimeoutMS: new(int64), Nodes: [][]node.Name{all}}
		for _, n := range all {
			a.Candidates = append(a.Candidates, status.Candidate{Node: n, Standing: status.StandingOwner})
		}
		a.Candidates[i%nodes].Standing, a.Check = status.StandingRuns, text
		d.Apps = append(d.Apps, a)
	}
	return d
}

func TestPageLetsInOnlyItsVisitors(t *testing.T) {
	s := newSite(t, crowd(1, 2, ""), Exposure{Hosts: []string{"proxy.example"}})
	link, c := s.logIn(s.url)
	if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || strings.Contains(link, c.Value) {
		t.Errorf("the cookie is %v", c)
	}
	if _, viaProxy := s.logIn("http://proxy.example"); !viaProxy.Secure {
		t.Errorf("behind a proxy, the cookie is %v", viaProxy)
	}
	cookie := header(c)
	for name, r := range map[string]struct {
		*httptest.ResponseRecorder
		want int
	}{
		"the visitor":         {s.ask("GET", s.url, "Cookie", cookie), 200},
		"no cookie":           {s.ask("GET", s.url), 401},
		"updates, no cookie":  {s.ask("GET", s.url, "Accept", "text/event-stream"), 401},
		"a guessed cookie":    {s.ask("GET", s.url, "Cookie", c.Name+"=AAAA"), 401},
		"the link again":      {s.ask("GET", link), 401},
		"no token":            {s.ask("GET", s.url+"/login"), 401},
		"a foreign name":      {s.ask("GET", s.url, "Cookie", cookie, "Host", "evil.example"), 403},
		"another machine":     {s.ask("GET", s.url, "Cookie", cookie, "RemoteAddr", "10.0.0.7:5000"), 403},
		"another site's form": {s.ask("POST", s.url+"/do?do=stop&app=app0", "Cookie", cookie, "Sec-Fetch-Site", "cross-site"), 403},
		"another port's form": {s.ask("POST", s.url+"/do?do=stop&app=app0", "Cookie", cookie, "Origin", "http://127.0.0.1:1"), 403},
		"no preview":          {s.ask("POST", s.url+"/do?do=stop&app=app0", "Cookie", cookie), 409},
	} {
		body := r.Body.String()
		if r.Code != r.want || r.Header().Get("Content-Security-Policy") != contentPolicy || strings.Contains(body, c.Value) || r.Code/2 == 200 && strings.Contains(body, "app0") {
			t.Errorf("%s: %d\n%s", name, r.Code, body)
		}
	}
	s.ask("POST", s.url+"/logout", "Cookie", cookie)
	if code := s.ask("GET", s.url, "Cookie", cookie).Code; code != 401 {
		t.Errorf("after the logout: %d", code)
	}
	for range 3 * passesMax {
		s.logIn(s.url)
	}
	if len(s.sessions.all) > passesMax {
		t.Errorf("one person has %d sessions", len(s.sessions.all))
	}
}

func TestOtherMachinesNeedTLS(t *testing.T) {
	example := httptest.NewTLSServer(nil) // only for its certificate, which is for example.com
	example.Close()
	key, _ := x509.MarshalPKCS8PrivateKey(example.TLS.Certificates[0].PrivateKey)
	e := Exposure{Cert: filepath.Join(t.TempDir(), "cert"), Key: filepath.Join(t.TempDir(), "key")}
	_ = os.WriteFile(e.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: example.Certificate().Raw}), 0o600)
	_ = os.WriteFile(e.Key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)
	s := newSite(t, crowd(1, 2, ""), e)
	url, err := s.listener.URL()
	_, c := s.logIn(url)
	if !strings.HasPrefix(url, "https://example.com:") || err != nil || !c.Secure {
		t.Errorf("the page is at %s (%v), with the cookie %v", url, err, c)
	}
	if code := s.ask("GET", url, "Cookie", header(c), "RemoteAddr", "10.0.0.7:5000").Code; code != 200 {
		t.Errorf("another machine gets %d", code)
	}
	roots := x509.NewCertPool()
	roots.AddCert(example.Certificate())
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	if answer, err := client.Get("https://" + s.listener.Addr().String()); err != nil || answer.StatusCode != 401 || answer.ProtoMajor != 1 || answer.Body.Close() != nil {
		t.Errorf("over TLS: %v, %v", answer, err)
	}
}

func TestTextsOfNodesAreEscaped(t *testing.T) {
	const hostile = `"'><script>x</script>` + "\x1b[2J\r\n\nevent: x"
	d := crowd(2, 2, hostile)
	d.Apps[0].Name = "web"
	s := newSite(t, d, Exposure{})
	_, c := s.logIn(s.url)
	for _, path := range []string{"/", "/?by=node", "/nodes", "/apps/web", "/apps/%3Cscript%3Ex", "/events?app=%22%3E%3Cscript%3Ex&since=%3Cscript%3Ex", "/do?do=stop&app=web", "/do?do=%3Cscript%3Ex", "/actions/none"} {
		r := s.ask("GET", s.url+path, "Cookie", header(c))
		if body := r.Body.String(); r.Code >= 500 || strings.Contains(body, "<script>x") || strings.Contains(body, `"'>`) || !strings.Contains(body, `id="strip"`) {
			t.Errorf("%s: %d\n%s", path, r.Code, body)
		}
	}
}

func TestLargeClusterStaysShort(t *testing.T) {
	d := crowd(250, 50, "")
	d.Apps[249].Check = "hangs"
	s := newSite(t, d, Exposure{})
	_, c := s.logIn(s.url)
	first := s.ask("GET", s.url, "Cookie", header(c)).Body.String()
	second := s.ask("GET", s.url+"/?skip=200", "Cookie", header(c)).Body.String()
	_, firstRow, _ := strings.Cut(first, "<tr id=")
	if strings.Count(first, "<tr id=") != 200 || strings.Count(second, "<tr id=") != 50 || !strings.HasPrefix(firstRow, `"a-app249"`) || strings.Count(first, "<li") > 2000 {
		t.Errorf("the first page is:\n%.5000s", first)
	}
	if sent := s.ask("GET", s.url, "Cookie", header(c), "Accept-Encoding", "gzip").Body.Len(); sent > 30_000 {
		t.Errorf("the page has %d bytes", sent)
	}
}

func TestOnePersonCanNotLockOthersOut(t *testing.T) {
	s := newSite(t, crowd(1, 2, ""), Exposure{})
	stream := func(c *http.Cookie) int {
		request, _ := http.NewRequestWithContext(t.Context(), "GET", s.url, nil)
		request.Header = http.Header{"Cookie": {header(c)}, "Accept": {"text/event-stream"}}
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = answer.Body.Close() })
		return answer.StatusCode
	}
	_, alice := s.logIn(s.url)
	for range requestsMax {
		stream(alice)
	}
	s.visitor.Name = "bob"
	_, bob := s.logIn(s.url)
	if got := fmt.Sprint(stream(alice), s.ask("GET", s.url, "Cookie", header(alice)).Code, stream(bob)); got != "429 200 200" {
		t.Errorf("one more stream, a page, and the stream of another person: %s", got)
	}
}

func TestStormOfEventsAsksTheNodeRarely(t *testing.T) {
	s := newSite(t, crowd(1, 2, ""), Exposure{})
	_, c := s.logIn(s.url)
	request, _ := http.NewRequestWithContext(t.Context(), "GET", s.url, nil)
	request.Header = http.Header{"Cookie": {header(c)}, "Accept": {"text/event-stream"}}
	answer, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	began, updates := time.Now(), bufio.NewReader(answer.Body)
	for range 2000 {
		_ = s.nc.Publish("regent.c.event.app_started.web", nil)
		time.Sleep(time.Millisecond) // the pace of the storm
	}
	for s.statuses.Load() < 2 && time.Since(began) < time.Minute {
		time.Sleep(10 * time.Millisecond)
	}
	if asked := s.statuses.Load(); asked < 2 || asked > 2+int32(time.Since(began).Seconds()*5) {
		t.Errorf("the page has asked %d times in %v", asked, time.Since(began))
	}
	s.revoked.Store(true)
	if text, err := io.ReadAll(updates); err != nil || strings.Count(string(text), "event: page") != 1 {
		t.Errorf("the updates have not ended with the login (%v), or have repeated the page:\n%s", err, text)
	}
}
