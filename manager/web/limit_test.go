package web

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestIdleConnectionsAreLimited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := make(pipeListener)
		defer Serve(l, http.NotFoundHandler(), slog.New(slog.DiscardHandler))()
		began, idle := time.Now(), make([]net.Conn, connsMax)
		for i := range idle {
			idle[i] = l.dial()
			defer idle[i].Close()
		}
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return l.dial(), nil }}
		defer transport.CloseIdleConnections()
		r, err := (&http.Client{Transport: transport}).Get("http://page")
		if err != nil {
			t.Fatal(err)
		}
		_ = r.Body.Close()
		if _, err := idle[0].Read(make([]byte, 1)); err != io.EOF || time.Since(began) > 0 {
			t.Errorf("the oldest connection has ended after %v: %v", time.Since(began), err)
		}
	})
}

// pipeListener accepts connections in memory, so that a server can run in virtual time.
type pipeListener chan net.Conn

func (l pipeListener) dial() net.Conn {
	ours, theirs := net.Pipe()
	l <- theirs
	return ours
}

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, open := <-l; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (pipeListener) Addr() net.Addr { return &net.UnixAddr{} }

func (l pipeListener) Close() error {
	close(l)
	return nil
}

// A pipe has no buffer, so the other end is like a client whose buffers are full.
func TestClientThatDoesNotReadBlocksNothing(t *testing.T) {
	example := httptest.NewTLSServer(nil) // only for its certificate
	example.Close()
	bubble.Test(t, func(t *testing.T) {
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
		if took := time.Since(began); took > 0 || conns.open[0] != page || slices.Contains(conns.open, net.Conn(stuck)) {
			t.Errorf("the new connections took %v, or have replaced the wrong one", took)
		}
	})
}
