package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Monitoring sends small requests and reads the answers quickly.
const (
	requestMax = 10 * time.Second
	headersMax = 16 << 10
	connsMax   = 64 // strangers must not use up the open files of the node
	closeMax   = time.Second
)

// Health has functions that return what is wrong with a node, one problem per string. nil: no
// problem.
type Health struct {
	Unhealthy func() []string // why the process should be restarted
	Unready   func() []string // why the node can't run apps now
}

// Server serves a node's metrics and health over HTTP.
type Server struct {
	listener net.Listener
	http     *http.Server
	served   chan struct{}
}

// Listen binds addr and serves until Close.
func Listen(addr string, m *Metrics, h Health, log *slog.Logger) (*Server, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", m.Handler())
	mux.HandleFunc("GET /healthz", func(rw http.ResponseWriter, _ *http.Request) { answer(rw, h.Unhealthy()) })
	mux.HandleFunc("GET /readyz", func(rw http.ResponseWriter, _ *http.Request) { answer(rw, h.Unready()) })
	s := &Server{listener: l, served: make(chan struct{}), http: &http.Server{
		Handler: mux, ReadTimeout: requestMax, WriteTimeout: requestMax, IdleTimeout: time.Minute, MaxHeaderBytes: headersMax,
	}}
	s.http.ConnState = closeOldest()
	go func() {
		defer close(s.served)
		if err := s.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("http", "err", err)
		}
	}()
	return s, nil
}

// closeOldest limits the connections. The newest one always gets in, so that idle connections of a
// stranger don't block a health check.
func closeOldest() func(net.Conn, http.ConnState) {
	var mu sync.Mutex
	var open []net.Conn
	return func(conn net.Conn, state http.ConnState) {
		mu.Lock()
		defer mu.Unlock()
		switch state {
		case http.StateNew:
			if open = append(open, conn); len(open) > connsMax {
				_ = open[0].Close()
				open = open[1:]
			}
		case http.StateClosed:
			open = slices.DeleteFunc(open, func(c net.Conn) bool { return c == conn })
		}
	}
}

// Addr returns the address on which the server listens.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Close stops the server. It waits up to closeMax for open requests.
func (s *Server) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeMax)
	defer cancel()
	if s.http.Shutdown(ctx) != nil {
		_ = s.http.Close()
	}
	<-s.served
}

func answer(rw http.ResponseWriter, wrong []string) {
	rw.Header().Set("Content-Type", "text/plain; charset=utf-8")
	rw.Header().Set("Cache-Control", "no-store")
	if len(wrong) == 0 {
		_, _ = io.WriteString(rw, "ok\n")
		return
	}
	rw.WriteHeader(http.StatusServiceUnavailable)
	_, _ = fmt.Fprintln(rw, strings.Join(wrong, "\n"))
}
