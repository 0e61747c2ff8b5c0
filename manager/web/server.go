// Package web shows a node over HTTP: /metrics for Prometheus, /healthz and /readyz for the system
// that supervises the node. It changes nothing and shows no secret.
package web

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Monitoring sends small requests and reads the answers quickly.
const (
	requestMax = 10 * time.Second
	headersMax = 16 << 10
	connsMax   = 64 // HTTP clients must not use up the open files of the node
	closeMax   = time.Second
)

const index = `This is a regent node.

/metrics  metrics for Prometheus
/healthz  200 unless the process should be restarted
/readyz   200 if the node can run apps
`

// Node answers the requests.
type Node interface {
	Unhealthy() []string // why the process should be restarted
	Unready() []string   // why the node can't run apps now
	Values() Values
}

// Serve answers HTTP requests until stop() is called. stop() waits up to closeMax for open requests.
func Serve(l net.Listener, m *Metrics, n Node, log *slog.Logger) (stop func()) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(index)) })
	mux.Handle("GET /metrics", m.handler(n.Values))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.Unhealthy()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.Unready()) })
	server := &http.Server{
		Handler: mux, ConnState: closeOldest(),
		ReadTimeout: requestMax, WriteTimeout: requestMax, IdleTimeout: time.Minute, MaxHeaderBytes: headersMax,
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("the HTTP server has stopped", "err", err)
		}
	})
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), closeMax)
		defer cancel()
		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
		serving.Wait()
	}
}

func (m *Metrics) handler(values valuesCollector) http.Handler {
	r := prometheus.NewRegistry()
	r.MustRegister(values, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(prometheus.Gatherers{m.registry, r}, promhttp.HandlerOpts{Registry: r, MaxRequestsInFlight: 4})
}

// closeOldest limits the number of connections by closing the oldest. So idle connections can't block a
// health check.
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

func answer(w http.ResponseWriter, problems []string) {
	w.Header().Set("Cache-Control", "no-store")
	if len(problems) > 0 {
		http.Error(w, strings.Join(problems, "\n"), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}
