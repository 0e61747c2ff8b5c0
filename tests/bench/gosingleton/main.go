// Gosingleton does the work of tests/upgrade/pulse inside singleton.Run.
//
//	gosingleton URL NAME LEASE FILE
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager/singleton"
)

func main() {
	lease, err := time.ParseDuration(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	nc, err := nats.Connect(os.Args[1], nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(singleton.Options{Lease: lease}.Run(context.Background(), nc, os.Args[2], func(ctx context.Context, _ uint64) error {
		f, err := os.Create(os.Args[4])
		for ; err == nil && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			_, err = fmt.Fprintln(f, time.Now().UnixMilli())
		}
		return err
	}))
}
