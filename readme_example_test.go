package regent_test

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/regent/regent"
)

// Start this program on three machines, each with its own address in SELF, and all with the same COOKIE.
func Example_threeMachines() {
	self, secret := os.Getenv("SELF"), os.Getenv("COOKIE")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	bill := func(ctx context.Context, s regent.Start) error {
		log.Println("billing in epoch", s.Epoch)
		<-ctx.Done()
		return nil
	}

	c := regent.Cluster{Self: self, Peers: []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, Cookie: secret}
	c.Go("billing", bill) // runs on one of the three
	err := c.Run(ctx)
	if err != nil {
		log.Fatal(err)
	}
}
