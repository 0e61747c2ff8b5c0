package run

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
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

func TestHTTPSCheckWithACAOrWithoutVerification(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	if err := NetworkProbe(policy.Check{HTTP: server.URL, SkipVerify: true})(t.Context()); err != nil {
		t.Errorf("skip_verify: %v", err)
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	probe := NetworkProbe(policy.Check{HTTP: server.URL, CAFile: file})
	for _, step := range []struct {
		problem string
		next    []byte
	}{{"no such file", []byte("text")}, {"no certificate", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})}} {
		// A broken file is the node's problem, and must not end a healthy app.
		if err := probe(t.Context()); !errors.Is(err, policy.ErrNotChecked) || !strings.Contains(err.Error(), step.problem) {
			t.Errorf("%v, want %s", err, step.problem)
		}
		if err := os.WriteFile(file, step.next, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := probe(t.Context()); err != nil {
		t.Errorf("ca_file: %v", err)
	}
	otherName := policy.Check{HTTP: strings.Replace(server.URL, "127.0.0.1", "localhost", 1), CAFile: file}
	if err := NetworkProbe(otherName)(t.Context()); !strings.Contains(fmt.Sprint(err), "not localhost") {
		t.Errorf("a certificate for another name: %v", err)
	}
}
