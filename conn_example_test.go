package regent_test

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
)

// Start this program as often as you like, each time with its own address in POD_ADDRESS.
func Example_onYourNATS() {
	url, podAddress := os.Getenv("NATS_URL"), os.Getenv("POD_ADDRESS")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	relay := func(ctx context.Context, _ regent.Start) error {
		<-ctx.Done()
		return nil
	}
	report := func(_ context.Context, s regent.Start) error {
		log.Println("the report for", s.Due)
		return nil
	}

	nc, err := nats.Connect(url, nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort())
	if err != nil {
		log.Fatal(err)
	}
	c := regent.Cluster{Conn: nc, Self: podAddress}
	c.Go("relay", relay)
	c.Cron("report", "CRON_TZ=Europe/Berlin 30 2 * * *", report)
	err = c.Run(ctx)
	if err != nil {
		log.Fatal(err)
	}
}

// Main comes before everything else, because the child runs main up to that call.
func ExampleMain() {
	regent.Main()
	c := regent.Cluster{Self: os.Getenv("SELF"), Peers: []string{"a", "b", "c"}, Cookie: os.Getenv("COOKIE")}
	if err := c.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
