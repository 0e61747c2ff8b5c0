package main

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natstest "github.com/nats-io/nats-server/v2/test"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
)

func TestCrashAndLostLease(t *testing.T) {
	srv := natstest.RunServer(&server.Options{Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
	t.Cleanup(srv.Shutdown)
	a := start(t, srv, "a")
	await(t, a, "a")
	b := start(t, srv, "b")

	a.Conn.Close() // a crash: a says nothing, and b must wait for its lease
	await(t, b, "b")

	srv.Shutdown() // a lost lease: the context of the relay ends
	await(t, b, "")
}

// start runs a replica until the test ends.
func start(t *testing.T, srv *server.Server, self string) *regent.Cluster {
	nc, err := nats.Connect(srv.ClientURL(), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	if err != nil {
		t.Fatal(err)
	}
	c := &regent.Cluster{Conn: nc, Self: self, Lease: 4 * time.Second}
	c.OnLate = func(name string) { t.Errorf("%s has not returned in time", name) } // otherwise the whole test would end
	addFunctions(c)
	ended := make(chan error)
	go func() { ended <- c.Run(t.Context()) }()
	t.Cleanup(func() {
		t.Logf("%s has ended with: %v", self, <-ended)
		nc.Close()
	})
	return c
}

// await waits until a replica sees this owner of the relay.
func await(t *testing.T, c *regent.Cluster, owner string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); c.Owner("relay") != owner; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s sees the owner %q, want %q", c.Self, c.Owner("relay"), owner)
		}
	}
}
