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
	s, err := Listen("127.0.0.1:0", NewMetrics(Build{}, source(nil)), Health{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var last io.Closer
	for range connsMax {
		if last, err = net.Dial("tcp", s.Addr()); err != nil {
			t.Fatal(err)
		}
		defer last.Close()
	}
	answers := func(within time.Duration) bool {
		r, err := (&http.Client{Timeout: within}).Get("http://" + s.Addr())
		return err == nil && r.Body.Close() == nil
	}
	if answers(200 * time.Millisecond) {
		t.Error("the server accepts more connections than its limit")
	}
	if _ = last.Close(); !answers(requestMax) {
		t.Error("the server does not use a free connection")
	}
}
