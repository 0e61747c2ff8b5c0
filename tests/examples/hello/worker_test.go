package main

import (
	"context"
	"log"
	"testing"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/managertest"
)

func withWorker(ctx context.Context, s manager.Start) error {
	_, err := s.Processes.Go(func(ctx context.Context, self *proc.Self) error {
		log.Printf("worker %s, epoch %d", self.PID(), s.Epoch)
		<-ctx.Done()
		return nil
	})
	if err == nil {
		<-ctx.Done()
	}
	return err
}

func TestWorkerEndsAtATakeover(t *testing.T) {
	t.Parallel()
	c := managertest.Start(t, manager.Options{Apps: map[string]func() manager.Application{
		"hello": func() manager.Application { return manager.Func(withWorker) },
	}})
	c.Await("hello", "node1@test")
	old := c.Node("node1@test").Processes()
	for old.Stats().Processes < 2 { // the inbox and the worker
		time.Sleep(time.Millisecond)
	}
	if err := c.Node("node3@test").Takeover(t.Context(), "hello", ""); err != nil {
		t.Fatal(err)
	}
	if n := old.Stats().Processes; n != 1 {
		t.Errorf("%d processes on the old owner, want only the inbox", n)
	}
}
