// Ticker is a program with the root package, for tests. While its function "tick" runs, it adds a line to the file $TICKS
// every 20 ms: the time in nanoseconds, its peer, and the epoch. The function needs $LINGER to return.
//
//   - With $MAIN, the program calls regent.Main. With $ONLATE, it sets OnLate. With $USER_ID, it becomes that user.
//   - With $JOB, the function is a job that needs so long.
//   - With $WORKERS, the function starts "sleep 101", which is tied to it, and "sleep 102".
//   - SIGUSR1 starts $BUSY goroutines that compute for $BUSY_FOR.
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

	"github.com/regent/regent"
	_ "github.com/regent/regent/tests/internal/ticker/once"
)

func duration(name string) time.Duration {
	d, _ := time.ParseDuration(os.Getenv(name))
	return d
}

func tick(ctx context.Context, s regent.Start) error {
	ticks, err := os.OpenFile(os.Getenv("TICKS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer ticks.Close()
	if os.Getenv("WORKERS") != "" {
		startWorkers(ctx)
	}
	log.Printf("the function begins in epoch %d", s.Epoch)
	defer log.Print("the function returns")
	lingered := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		log.Print("the function is canceled: ", context.Cause(ctx))
		time.Sleep(duration("LINGER"))
		close(lingered)
	})()
	var finished <-chan time.Time
	if !s.Due.IsZero() {
		finished = time.After(duration("JOB"))
	}
	for {
		if _, err := fmt.Fprintln(ticks, time.Now().UnixNano(), os.Getenv("SELF"), s.Epoch); err != nil {
			return err
		}
		select {
		case <-lingered:
			return nil
		case <-finished:
			return nil
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func computeOnRequest() {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.Signal(10)) // SIGUSR1 on Linux
	count, _ := strconv.Atoi(os.Getenv("BUSY"))
	for range asked {
		end := time.Now().Add(duration("BUSY_FOR"))
		for range count {
			go func() {
				for time.Now().Before(end) {
				}
			}()
		}
	}
}

func logReadiness(c *regent.Cluster) {
	for was := false; ; time.Sleep(50 * time.Millisecond) {
		if is := c.State().Ready; is != was {
			log.Print("ready: ", is)
			was = is
		}
	}
}

func main() {
	if os.Getenv("MAIN") != "" {
		regent.Main()
	}
	log.Print("main begins")
	changeUser()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go computeOnRequest()
	c := regent.Cluster{
		Self: os.Getenv("SELF"), Peers: strings.Split(os.Getenv("PEERS"), ","), Cookie: os.Getenv("COOKIE"), Dir: os.Getenv("DIR"),
		Lease: duration("LEASE"),
	}
	if os.Getenv("ONLATE") != "" {
		c.OnLate = func(name string) { log.Print(name, " is late") }
	}
	if os.Getenv("JOB") == "" {
		_ = c.Go("tick", tick) // Run returns the error
	} else {
		_ = c.Cron("tick", "@yearly", tick)
	}
	go logReadiness(&c)
	if err := c.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
