// Package web (not for users) serves HTTP: the page in the browser, /metrics for Prometheus, /active/APP for load
// balancers, and /healthz and /readyz for the system that supervises a node. Only the page needs a login.
package web

import (
	"bytes"
	"context"
	"crypto/tls"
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

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// Monitoring sends small requests and reads the answers quickly.
const (
	requestMax = 10 * time.Second
	headersMax = 16 << 10
	connsMax   = 128 // HTTP clients must not use up the open files of the node
	closeMax   = time.Second
)

// Node answers the requests.
type Node interface {
	Unhealthy() []string // why the process should be restarted
	Unready() []string   // why the node can't run apps now
	Values() Values
}

// NodeHandler adds the paths without a login to the page.
func NodeHandler(page *Page, m *Metrics, n Node) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", page)
	mux.Handle("GET /metrics", m.handler(n.Values))
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.Unhealthy()) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { answer(w, n.Unready()) })
	return mux
}

// WithActive adds /active/APP to a handler.
func WithActive(others http.Handler, active func(policy.App) bool) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", others)
	for _, route := range []string{"GET /active/{app...}", "OPTIONS /active/{app...}", "GET /active", "OPTIONS /active"} { // a redirect would pass some checks
		mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			answer(w, map[bool][]string{false: {"the app does not run on this node, or is not ready"}}[active(policy.App(r.PathValue("app")))])
		})
	}
	return mux
}

// Serve answers HTTP requests until stop() is called. stop() ends the requests that wait, and gives the others closeMax.
func Serve(l net.Listener, h http.Handler, log *slog.Logger) (stop func()) {
	running, end := context.WithCancel(context.Background())
	var conns connections
	server := &http.Server{
		Handler: h, ConnState: conns.track, BaseContext: func(net.Listener) context.Context { return running },
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug), // anybody can cause a failed TLS handshake
		ReadTimeout: requestMax, WriteTimeout: requestMax, IdleTimeout: time.Minute, MaxHeaderBytes: headersMax,
	}
	served := async.Go(func() {
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("the HTTP server has stopped", "err", err)
		}
	})
	return func() {
		end()
		defer time.AfterFunc(closeMax, conns.cutAll).Stop()
		ctx, cancel := context.WithTimeout(context.Background(), closeMax)
		defer cancel()
		_ = server.Shutdown(ctx)
		conns.cutAll()
		<-served
	}
}

func (m *Metrics) handler(values func() Values) http.Handler {
	withAlarms := func() Values {
		v := values()
		for _, a := range v.Status.Apps { // a counter that first appears with the value 1 does not grow, so no alert would fire
			m.byApp[audit.DoubleOwner].WithLabelValues(strings.ToValidUTF8(string(a.Name), "?"))
		}
		return v
	}
	r := prometheus.NewRegistry()
	r.MustRegister(valuesCollector{withAlarms, &m.outages}, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	scrape := promhttp.HandlerFor(prometheus.Gatherers{r, m.registry}, promhttp.HandlerOpts{Registry: r})
	var scraping sync.Mutex
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		answer := &buffered{ResponseWriter: w}
		scraping.Lock() // one at a time, but a slow reader holds nobody up
		if request.Context().Err() == nil {
			scrape.ServeHTTP(answer, request)
		}
		scraping.Unlock()
		_, _ = answer.body.WriteTo(w)
	})
}

type buffered struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (b *buffered) Write(p []byte) (int, error) { return b.body.Write(p) }

// connections limits the open connections, so that idle ones can't block a health check.
type connections struct {
	mu   sync.Mutex
	open []net.Conn // the oldest first
	busy map[net.Conn]bool
}

// track makes room for a new connection. It prefers to close one without a request, so that open pages keep their updates.
func (c *connections) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy == nil {
		c.busy = map[net.Conn]bool{}
	}
	switch delete(c.busy, conn); state {
	case http.StateActive:
		c.busy[conn] = true
	case http.StateClosed:
		c.open = slices.DeleteFunc(c.open, func(other net.Conn) bool { return other == conn })
	case http.StateNew:
		if len(c.open) == connsMax {
			i := max(slices.IndexFunc(c.open[:connsMax/2], func(other net.Conn) bool { return !c.busy[other] }), 0) // newer ones may be about to ask
			cut(c.open[i])
			c.open = slices.Delete(c.open, i, i+1)
		}
		c.open = append(c.open, conn)
	}
}

func (c *connections) cutAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.open {
		cut(conn)
	}
}

// cut closes the socket itself. A client that does not read can make the Close of TLS wait for ever.
func cut(conn net.Conn) {
	if encrypted, ok := conn.(*tls.Conn); ok {
		conn = encrypted.NetConn()
	}
	_ = conn.Close()
}

func answer(w http.ResponseWriter, problems []string) {
	w.Header().Set("Cache-Control", "no-store")
	if len(problems) > 0 {
		http.Error(w, strings.Join(problems, "\n"), http.StatusServiceUnavailable)
		return
	}
	_, _ = io.WriteString(w, "ok\n")
}
