// Goprogram has $FUNCTIONS functions in a Cluster of the root package. Each writes its start time to the file $STAMPS.
// With $NATS_URL it runs on that NATS, and otherwise with $PEERS. With $MAIN it calls regent.Main.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
)

func main() {
	if os.Getenv("MAIN") != "" {
		regent.Main()
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	stamps, err := os.OpenFile(os.Getenv("STAMPS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	c := regent.Cluster{Self: os.Getenv("SELF")}
	if url := os.Getenv("NATS_URL"); url == "" {
		c.Peers = strings.Split(os.Getenv("PEERS"), ",")
		c.Cookie = os.Getenv("COOKIE")
		c.Dir = os.Getenv("DIR")
	} else if c.Conn, err = nats.Connect(url, nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort()); err != nil {
		log.Fatal(err)
	}
	count, _ := strconv.Atoi(os.Getenv("FUNCTIONS")) // without functions, the benchmark fails
	for i := range count {
		c.Go(fmt.Sprint("f", i), func(ctx context.Context, s regent.Start) error {
			_, err := fmt.Fprintln(stamps, time.Now().UnixNano(), c.Self, s.App)
			<-ctx.Done()
			return err
		})
	}
	if err := c.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
