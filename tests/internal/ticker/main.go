// Ticker is a program with the root package, for tests. While its function "tick" runs, it adds a line to the file $TICKS
// every 20 ms: the time in nanoseconds, its peer, and the epoch. The function needs $LINGER to return. With $JOB it is a job.
// With $WORKER it also starts a process that lasts for so many seconds. Its ID is in the file $DIR.worker. It waits for the file $AFTER,
// closes its inherited files with $CLOSE, resets its limit on locks with $RESET, and loses its parent with $DAEMON.
// SIGUSR1 starts 600 goroutines that compute for six seconds.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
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
	ticks, err := os.OpenFile(os.Getenv("TICKS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer ticks.Close()
	if seconds := os.Getenv("WORKER"); seconds != "" {
		const script = `[ -z "$CLOSE" ] || for fd in {3..99}; do exec {fd}>&-; done
			[ -z "$RESET" ] || ulimit -Sx hard
			until [ -e "${AFTER:-.}" ]; do sleep 0.05; done
			[ -z "$DAEMON" ] || { setsid sleep "$0" & echo $! >"$DIR.worker"; exit; }
			echo $$ >"$DIR.worker"
			exec sleep "$0"`
		if err := exec.Command("bash", "-c", script, seconds).Start(); err != nil {
			return err
		}
	}
	log.Printf("the function begins in epoch %d", s.Epoch)
	defer log.Print("the function returns")
	lingered := make(chan struct{})
	context.AfterFunc(ctx, func() {
		log.Print("the function is canceled: ", context.Cause(ctx))
		for range duration("LINGER") / (100 * time.Millisecond) { // in steps, so a freeze does not count
			time.Sleep(100 * time.Millisecond)
		}
		close(lingered)
	})
	for {
		if _, err := fmt.Fprintln(ticks, time.Now().UnixNano(), os.Getenv("SELF"), s.Epoch); err != nil {
			return err
		}
		select {
		case <-lingered:
			return nil
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func computeOnRequest() {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, syscall.Signal(10)) // SIGUSR1 on Linux
	for range asked {
		end := time.Now().Add(6 * time.Second)
		for range 600 {
			go func() {
				for time.Now().Before(end) {
				}
			}()
		}
	}
}

func main() {
	log.Print("main begins")
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go computeOnRequest()
	c := regent.Cluster{
		Self: os.Getenv("SELF"), Peers: strings.Split(os.Getenv("PEERS"), ","), Cookie: os.Getenv("COOKIE"), Dir: os.Getenv("DIR"),
		Lease: duration("LEASE"),
	}
	if os.Getenv("JOB") == "" {
		_ = c.Go("tick", tick) // Run returns the error
	} else {
		_ = c.Cron("tick", "@yearly", tick)
	}
	if err := c.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
