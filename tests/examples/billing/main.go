// Billing is the program at the top of docs/embed.md.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	c := regent.Cluster{
		Self: os.Getenv("SELF"), Peers: strings.Split(os.Getenv("PEERS"), ","),
		Cookie: os.Getenv("COOKIE"), Dir: os.Getenv("DIR"),
	}
	c.Go("billing", func(ctx context.Context, s regent.Start) error {
		for ctx.Err() == nil {
			log.Printf("billing in epoch %d", s.Epoch)
			time.Sleep(time.Second)
		}
		return nil
	})
	if err := c.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
