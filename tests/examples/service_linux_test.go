package examples

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// TestService deploys examples/service on one machine after the other, and waits only for its readiness probe.
func TestService(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"peers", "nats"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			h := rig.NewHost(t)
			selves, pages := []string{port.Peer(t), port.Peer(t), port.Peer(t)}, port.Free(t, 3)
			env := []string{"PEERS=" + strings.Join(selves, ","), "COOKIE=" + rig.HostCookie}
			if way == "nats" {
				env = []string{"NATS_URL=" + natstest.Start(t, &server.Options{JetStream: true}).ClientURL()}
			}
			var programs [3]*rig.Process
			start := func(i int) {
				cmd := h.Command(rig.Build(t, "./examples/service"))
				cmd.Env = slices.Concat(cmd.Env, env, []string{"SELF=" + selves[i], fmt.Sprint("DIR=data", i), fmt.Sprint("HTTP=127.0.0.1:", pages[i])})
				programs[i] = rig.Start(t, cmd)
			}
			await := func(i int, path, want string) {
				t.Helper()
				wait.Seeing(t, path+" has "+want, func() (string, bool) {
					answer, err := http.Get(fmt.Sprint("http://127.0.0.1:", pages[i], path))
					if err != nil {
						return err.Error(), false
					}
					defer answer.Body.Close()
					text, _ := io.ReadAll(answer.Body) // a part lacks what is wanted
					return string(text), answer.StatusCode == http.StatusOK && strings.Contains(string(text), want)
				})
			}
			for i := range programs {
				start(i)
			}
			for i := range programs {
				await(i, "/readyz", "")
				await(i, "/relay", "127.0.0.1:")
			}
			for i := range programs {
				if code := programs[i].Terminate(); code != 0 || strings.Contains(programs[i].Stderr(), "fenced") {
					t.Fatalf("program %d exits with %d, or has lost its lease", i, code)
				}
				start(i)
				await(i, "/readyz", "")
			}
			await(0, "/relay", "127.0.0.1:")
			await(0, "/metrics", "service_ready 1")
			await(0, "/metrics", `service_function_epoch{function="report"}`)
		})
	}
}
