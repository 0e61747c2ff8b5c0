package web

import (
	"io"
	"log/slog"
	"net"
	"net/http"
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
