package singleton_test

import (
	"context"
	"log"
	"os"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager/singleton"
)

func ExampleRun() {
	ctx := context.Background()
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1))
	if err != nil {
		log.Fatal(err)
	}
	err = singleton.Run(ctx, nc, "scheduler", func(ctx context.Context, epoch uint64) error {
		return schedule(ctx, epoch) // must return soon after ctx ends
	})
	log.Print(err)
}

func schedule(ctx context.Context, epoch uint64) error {
	log.Print("scheduling with epoch ", epoch)
	<-ctx.Done()
	return nil
}
