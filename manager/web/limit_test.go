package web

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"
)

func TestIdleConnectionsAreLimited(t *testing.T) {
	s, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer Serve(s, http.NotFoundHandler(), slog.New(slog.DiscardHandler))()
	idle := make([]net.Conn, connsMax)
	for i := range idle {
		if idle[i], err = net.Dial("tcp", s.Addr().String()); err != nil {
			t.Fatal(err)
		}
		defer idle[i].Close()
	}
	r, err := (&http.Client{Timeout: requestMax / 2}).Get("http://" + s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = r.Body.Close(), idle[0].SetDeadline(time.Now().Add(time.Second))
	if _, err := idle[0].Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the oldest connection is not closed: %v", err)
	}
}

// A pipe has no buffer, so the other end is like a client whose buffers are full.
func TestClientThatDoesNotReadBlocksNothing(t *testing.T) {
	example := httptest.NewTLSServer(nil) // only for its certificate
	example.Close()
	ours, theirs := net.Pipe()
	defer theirs.Close()
	stuck := tls.Server(ours, &tls.Config{Certificates: example.TLS.Certificates, SessionTicketsDisabled: true})
	go func() { _ = tls.Client(theirs, &tls.Config{InsecureSkipVerify: true}).Handshake() }()
	if err := stuck.Handshake(); err != nil {
		t.Fatal(err)
	}
	var conns connections
	page, _ := net.Pipe()
	conns.track(page, http.StateNew)
	conns.track(page, http.StateActive)
	conns.track(stuck, http.StateNew)
	began := time.Now()
	for range connsMax {
		idle, _ := net.Pipe()
		conns.track(idle, http.StateNew)
	}
	if took := time.Since(began); took > 4*time.Second || conns.open[0] != page || slices.Contains(conns.open, net.Conn(stuck)) {
		t.Errorf("the new connections took %v, or have replaced the wrong one", took)
	}
}
