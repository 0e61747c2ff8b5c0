package run

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

func TestHTTPCheckQuotesNoAnswer(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{
		"GET URL HTTP/1.1\r\n\r\n":                                              "not valid HTTP",
		"HTTP/1.1 200 OK\r\nURL\r\n\r\n":                                        "not valid HTTP",
		"HTTP/1.1 200 OK\r\nContent-Length: URL\r\n\r\n":                        "not valid HTTP",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nURL\r\n\r\n": "not valid HTTP",
		"HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nURL":                      "closed the connection",
		"HTTP/1.1 500 URL\r\n\r\n":                                              "HTTP status 500",
		"HTTP/1.1 302 Found\r\nLocation: :URL\r\n\r\n":                          "<nil>",
		"HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\nURL":                  "<nil>",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if user, password, _ := r.BasicAuth(); user != "me" || password != "secret" {
				t.Errorf("the login is %q, %q", user, password)
			}
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = fmt.Fprint(conn, strings.ReplaceAll(answer, "URL", r.RequestURI))
			_ = conn.Close()
		}))
		check := policy.Check{HTTP: fmt.Sprintf("http://me:secret@%s/?token=secret", server.Listener.Addr())}
		if got := fmt.Sprint(NetworkProbe(check)(t.Context())); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q: %s, want %s", answer, got, want)
		}
		server.Close()
	}
}

func TestHTTPSCheckVerifiesTheCertificate(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	if err := NetworkProbe(policy.Check{HTTP: server.URL})(t.Context()); !strings.Contains(fmt.Sprint(err), "certificate") {
		t.Error(err)
	}
}
