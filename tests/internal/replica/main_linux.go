// Replica is a program with a regent.Cluster on the NATS in $NATS_URL. Its arguments are its Self, its lease, and its functions.
// A function is a NAME for Go, or NAME=TIMES for Cron.
//
// Each call adds a line to the file "calls". It holds a lock, so the kernel tells whether another call is under way.
// The file NAME.fail makes a call fail, and a run of Cron lasts as long as NAME.busy exists.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
)

func main() {
	lease, err := time.ParseDuration(os.Args[2])
	check(err)
	nc, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.RetryOnFailedConnect(true))
	check(err)
	c := regent.Cluster{Conn: nc, Self: os.Args[1], Lease: lease}
	for _, word := range os.Args[3:] {
		if name, times, isJob := strings.Cut(word, "="); isJob {
			check(c.Cron(name, times, call))
		} else {
			check(c.Go(name, call))
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() {
		for !c.State().Ready {
			time.Sleep(10 * time.Millisecond)
		}
		log.Print("ready")
	}()
	check(c.Run(ctx))
}

func call(ctx context.Context, s regent.Start) error {
	name := string(s.App)
	lock, err := os.Create(name + ".lock")
	check(err)
	defer lock.Close()
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		addLine("overlaps", name, s.Epoch, s.Node)
	}
	addLine("calls", name, s.Epoch, os.Args[1], max(s.Due.Unix(), 0), time.Now().UnixMilli())
	if exists(name + ".fail") {
		return errors.New("the disk is full")
	}
	if s.Due.IsZero() {
		<-ctx.Done()
	}
	for ctx.Err() == nil && exists(name+".busy") {
		time.Sleep(10 * time.Millisecond)
	}
	return ctx.Err()
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func addLine(file string, words ...any) {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	check(err)
	defer f.Close()
	_, err = fmt.Fprintln(f, words...)
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
