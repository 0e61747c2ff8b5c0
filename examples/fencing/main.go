package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// Timeouts and intervals.
const (
	openMax = 30 * time.Second       // timeout for openLedger; the cluster may be busy with a failover
	addMax  = 30 * time.Second       // timeout for storing an entry; the server detects repeats for two minutes
	every   = 100 * time.Millisecond // pause between two entries
)

// run writes entries until ctx ends or a write is refused.
func run(ctx context.Context) error {
	e, err := readEnvironment()
	if err != nil {
		return err
	}
	nc, err := e.connect()
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		return err
	}
	opening, cancel := context.WithTimeout(ctx, openMax)
	defer cancel()
	l, err := openLedger(opening, js, e)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return fmt.Errorf("epoch %d: %w", e.epoch, err)
	}
	fmt.Printf("epoch %d: the fence is raised\n", e.epoch)
	return l.keep(ctx, e)
}

// keep adds entries until ctx ends. It finishes an entry that it has begun.
func (l *ledger) keep(ctx context.Context, e environment) error {
	for {
		once, cancel := context.WithTimeout(context.WithoutCancel(ctx), addMax)
		added, err := l.add(once)
		cancel()
		switch {
		case errors.Is(err, errFenced):
			return fmt.Errorf("epoch %d: entry %d %w", e.epoch, added.N, err)
		case err != nil:
			return fmt.Errorf("epoch %d: %w", e.epoch, err)
		}
		fmt.Printf("epoch %d: entry %d\n", e.epoch, added.N)
		if !sleep(ctx, every) {
			return nil
		}
	}
}
