package embedded_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// Each command is a client, and a monitor runs thousands of commands a day.
func TestServerForgetsClosedClients(t *testing.T) {
	s := embeddedtest.Start(t)
	nc := system(t, s)
	for range 10 {
		embeddedtest.Connect(t, s.Authority(), s.ClientURL()).Close()
	}
	query, _ := json.Marshal(server.ConnzOptions{State: server.ConnClosed})
	var said struct{ Data server.Connz }
	wait.For(t, "the server has noticed a closed client", func() bool {
		answer, err := nc.Request("$SYS.REQ.SERVER.PING.CONNZ", query, time.Minute)
		return err == nil && json.Unmarshal(answer.Data, &said) == nil && said.Data.Total > 0
	})
	if said.Data.Total > 1 {
		t.Errorf("the server remembers %d closed clients", said.Data.Total)
	}
}
