package link

import (
	"log/slog"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/natstest"
)

func TestRoomNeedsTheTierForThreeReplicas(t *testing.T) {
	t.Parallel()
	for tiers, want := range map[string]bool{`{}`: true, `{"R1":{},"R3":{}}`: true, `{"R1":{}}`: false} {
		s := natstest.Start(t, &server.Options{})
		nc := natstest.Connect(t, s.ClientURL())
		_, err := nc.Subscribe("$JS.API.INFO", func(m *nats.Msg) { _ = m.Respond([]byte(`{"api":{"level":2},"tiers":` + tiers + `}`)) })
		if err != nil || nc.Flush() != nil {
			t.Fatal("can't subscribe")
		}
		r := roster.New(roster.Settings{Self: "n@h", Config: &config.Config{}, Server: func() *embedded.Server { return nil }})
		c, err := Connect(t.Context(), cred.Access{}.At(s.ClientURL()), "default", r, slog.New(slog.DiscardHandler), func(error) {})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		if got := c.allowsReplicas(t.Context(), c.NATS()); got != want {
			t.Errorf("tiers %s: three replicas are allowed: %v", tiers, got)
		}
	}
}
