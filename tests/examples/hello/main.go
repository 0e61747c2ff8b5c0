// Hello prints a line every second, on one of several machines.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/regent/regent/manager"
)

var apps = map[string]func() manager.Application{
	"hello": func() manager.Application { return manager.Func(hello) },
}

func hello(ctx context.Context, s manager.Start) error {
	for {
		log.Printf("hello from %s: %s, epoch %d", s.Node, s.StartType, s.Epoch)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

func main() {
	manager.Main() // must come first: the node starts copies of this program
	config, err := manager.LoadConfig("cluster.yaml")
	if err != nil {
		log.Fatal(err)
	}
	cookie, err := manager.LoadCookie("cookie") // creates a missing file
	if err != nil {
		log.Fatal(err)
	}
	node, err := manager.New(manager.Options{
		Name: os.Getenv("NODE"), Config: config, Cookie: cookie,
		Apps: apps, Start: []manager.StartRequest{{App: "hello"}},
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	exit := node.Run(ctx)
	stop()
	log.Print(exit.Reason)
	os.Exit(exit.Code)
}
