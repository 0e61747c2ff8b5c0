package service

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/kit/virtual"
)

func TestANewSessionDuringAReconnectLosesNoRequest(t *testing.T) {
	virtual.Test(t, func(t *testing.T, server *virtual.Server) {
		link := server.Link()
		nc, err := nats.Connect("", nats.InProcessServer(link), nats.ReconnectWait(3*time.Second))
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		s, err := Start(Options{
			Conn: nc, Cluster: "c", Node: "n1@h", Version: "1.0.0", Logger: slog.New(slog.DiscardHandler), CanWrite: func() bool { return true }, OnBusy: func() {},
			Handle: func(context.Context, Call) (any, error) { return nil, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.Stop() }()
		time.Sleep(time.Second)
		before := server.NATS().NumSubscriptions()
		link.Cut()
		time.Sleep(time.Second)
		if err := s.SetSession("next"); err != nil {
			t.Fatal(err)
		}
		link.Mend()
		time.Sleep(time.Minute)
		if after := server.NATS().NumSubscriptions(); after != before {
			t.Errorf("the server had %d subscriptions, and has %d", before, after)
		}
	})
}
