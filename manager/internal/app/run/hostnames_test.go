package run

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
)

const (
	passes   = "passes"
	fails    = "fails"
	noResult = "has no result"
)

func verdictOf(t *testing.T, c policy.Check, webPorts ...string) string {
	switch err := healthProbe(c, webPorts...)(t.Context()); {
	case err == nil:
		return passes
	case errors.Is(err, policy.ErrNotChecked):
		return noResult
	}
	return fails
}

func TestAServerMayRefuseTheNameInAHealthCheck(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		top, other int // the status of / and of the other pages
		page, want string
	}{
		{404, 404, "", passes},
		{400, 400, "/", passes},
		{421, 421, "/", passes},
		{301, 301, "/health", passes},
		{404, 404, "/health", noResult},
		{200, 404, "/health", fails},
		{404, 503, "/health", fails},
		{403, 403, "/", fails},
		{502, 502, "/", fails},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/" {
				w.WriteHeader(c.top)
			} else {
				w.WriteHeader(c.other)
			}
		}))
		check := policy.Check{HTTP: server.URL + c.page}
		if got := verdictOf(t, check, server.URL[strings.LastIndex(server.URL, ":")+1:]); got != c.want {
			t.Errorf("%+v: the check %s", c, got)
		}
		if got := verdictOf(t, check); (got == passes) != (c.top == 301) || (got == fails) != (c.want == fails) {
			t.Errorf("%+v: on the port of an app, the check %s", c, got)
		}
		if err := NetworkProbe(check)(t.Context()); (err == nil) != (c.other == 301) {
			t.Errorf("%+v: a ready check gives %v", c, err)
		}
		server.Close()
		if got := verdictOf(t, check); got != fails {
			t.Errorf("%+v: without the server, the check %s", c, got)
		}
	}
}

func TestANameInTLSEndsNoApp(t *testing.T) {
	t.Parallel()
	start := func(config *tls.Config) *httptest.Server {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		server.TLS, server.Config.ErrorLog = config, log.New(io.Discard, "", 0)
		server.StartTLS()
		t.Cleanup(server.Close)
		return server
	}
	refusing := start(&tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("no such site") }})
	if got := verdictOf(t, policy.Check{HTTP: refusing.URL, SkipVerify: true}); got != noResult {
		t.Errorf("after a refused handshake, the check %s", got)
	}

	server, authority := start(nil), t.TempDir()+"/ca.pem"
	if err := os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := verdictOf(t, policy.Check{HTTP: strings.Replace(server.URL, "127.0.0.1", "localhost", 1), CAFile: authority}); got != noResult {
		t.Errorf("with a certificate for another name, the check %s", got)
	}
}
