package singleton_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager/singleton"
	"github.com/regent/regent/tests/kit/natstest"
)

// On a new server, the first run begins after one lease, which is 20 s.
func ExampleRun() {
	ctx := context.Background()
	url, stop := exampleNATS()
	defer stop()
	nc, err := nats.Connect(url, nats.MaxReconnects(-1))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()
	err = singleton.Run(ctx, nc, "scheduler", func(ctx context.Context, epoch uint64) error {
		return schedule(ctx, epoch) // must return soon after ctx ends
	})
	fmt.Println(err)
}

func schedule(context.Context, uint64) error {
	fmt.Println("scheduling")
	return nil
}

// Each run gets a higher epoch.
func ExampleOptions_Run() {
	url, stop := exampleNATS()
	defer stop()
	nc, err := nats.Connect(url, nats.MaxReconnects(-1))
	if err != nil {
		log.Fatal(err)
	}
	defer nc.Close()
	var last uint64
	for range 2 {
		err := singleton.Options{Cluster: "shop", Lease: 4 * time.Second}.Run(context.Background(), nc, "report", func(_ context.Context, epoch uint64) error {
			fmt.Println("higher:", epoch > last)
			last = epoch
			return nil
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// higher: true
	// higher: true
}

// exampleNATS starts a server with JetStream.
func exampleNATS() (url string, stop func()) {
	dir, err := os.MkdirTemp("", "regent-example-")
	if err != nil {
		log.Fatal(err)
	}
	s, err := natstest.Serve(&server.Options{Port: server.RANDOM_PORT, JetStream: true, StoreDir: dir})
	if err != nil {
		log.Fatal(err)
	}
	return s.ClientURL(), func() { natstest.Stop(s); _ = os.RemoveAll(dir) }
}
