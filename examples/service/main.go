// Service is an HTTP service with one relay and one nightly report in the whole cluster. It has a readiness probe, metrics
// and a graceful stop. With NATS_URL it runs on that NATS. Otherwise its peers form a cluster of their own.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
	_ "time/tzdata" // an empty image has no time zones

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c, err := newCluster()
	if err != nil {
		return err
	}
	addFunctions(c)

	listener, err := net.Listen("tcp", os.Getenv("HTTP"))
	if err != nil {
		return err
	}
	server := &http.Server{Handler: routes(c), ReadHeaderTimeout: 10 * time.Second}
	go func() {
		_ = server.Serve(listener) // it returns at Shutdown, or if the listener fails
		stop()
	}()

	// Run returns when the other peers can have the functions. Until then, requests are still answered.
	err = c.Run(ctx)
	limit, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(limit))
}

func newCluster() (*regent.Cluster, error) {
	self, url := os.Getenv("SELF"), os.Getenv("NATS_URL")
	if url == "" {
		peers := strings.Split(os.Getenv("PEERS"), ",")
		return &regent.Cluster{Self: self, Peers: peers, Cookie: os.Getenv("COOKIE"), Dir: os.Getenv("DIR")}, nil
	}
	nc, err := nats.Connect(url, nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	if err != nil {
		return nil, err
	}
	if self == "" { // the metrics compare Self with the owner
		self, err = os.Hostname()
	}
	return &regent.Cluster{Conn: nc, Self: self}, err
}

func addFunctions(c *regent.Cluster) {
	c.Go("relay", relay)
	c.Cron("report", "CRON_TZ=Europe/Berlin 30 2 * * *", report)
}

func relay(ctx context.Context, s regent.Start) error {
	log.Printf("the relay begins in epoch %d", s.Epoch)
	<-ctx.Done()
	log.Print("the relay ends: ", context.Cause(ctx))
	return nil
}

func report(_ context.Context, s regent.Start) error {
	log.Print("the report for ", s.Due)
	return nil
}

func routes(c *regent.Cluster) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !c.State().Ready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("GET /relay", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, c.Owner("relay"))
	})
	mux.Handle("GET /metrics", metrics(c))
	return mux
}
