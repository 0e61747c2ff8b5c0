package regent_test

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/regent/regent"
)

// A cluster of one peer suits a laptop. In production, list three peers.
func Example() {
	dir, err := os.MkdirTemp("", "billing")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	c := regent.Cluster{Self: "127.0.0.1:11901", Peers: []string{"127.0.0.1:11901"}, Cookie: newCookie(), Dir: dir}
	c.Logger = slog.New(slog.DiscardHandler)
	c.Go("billing", func(ctx context.Context, s regent.Start) error {
		fmt.Println("billing in epoch", s.Epoch)
		stop() // a real program stops at a signal
		<-ctx.Done()
		return nil
	})
	fmt.Println("Run returns", c.Run(ctx))
	// Output:
	// billing in epoch 1
	// Run returns <nil>
}

// Any peer can send a request to a function, wherever it runs.
func ExampleCluster_NATS() {
	dir, err := os.MkdirTemp("", "billing")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	c := regent.Cluster{Self: "127.0.0.1:11902", Peers: []string{"127.0.0.1:11902"}, Cookie: newCookie(), Dir: dir}
	c.Logger = slog.New(slog.DiscardHandler)
	c.Go("billing", func(ctx context.Context, _ regent.Start) error {
		nc, err := c.NATS(ctx)
		if err != nil {
			return err
		}
		defer nc.Close()
		orders, err := nc.SubscribeSync("orders")
		if err != nil {
			return err
		}
		for {
			order, err := orders.NextMsgWithContext(ctx)
			if err != nil {
				return err
			}
			order.Respond([]byte("billed " + string(order.Data)))
		}
	})
	go func() {
		defer stop()
		nc, err := c.NATS(ctx)
		if err != nil {
			return
		}
		for ctx.Err() == nil {
			if reply, err := nc.Request("orders", []byte("order 1"), time.Second); err == nil {
				fmt.Println(string(reply.Data))
				return
			}
			time.Sleep(100 * time.Millisecond) // the function does not run yet
		}
	}()
	if err := c.Run(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: billed order 1
}

func ExampleCluster_Cron() {
	c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: os.Getenv("COOKIE"), Dir: "/var/lib/shop"}
	c.Cron("report", "30 2 * * *", func(ctx context.Context, s regent.Start) error {
		log.Print("the report for ", s.Due)
		return nil
	})
	log.Print(c.Run(context.Background()))
}

func ExampleCluster_Owner() {
	c := regent.Cluster{Self: "a", Peers: []string{"a", "b", "c"}, Cookie: os.Getenv("COOKIE"), Dir: "/var/lib/shop"}
	c.Go("billing", idle)
	http.HandleFunc("/owner", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, c.Owner("billing"))
	})
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()
	log.Print(c.Run(context.Background()))
}
