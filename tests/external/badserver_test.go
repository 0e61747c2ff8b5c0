//go:build linux

package external

import (
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// balance starts a load balancer. Its first connection goes to servers[first], and each further one to the next server.
func balance(t *testing.T, servers []*rig.Server, first int) string {
	var count atomic.Int64
	return "nats://" + port.Serve(t, func(client net.Conn) {
		defer client.Close()
		s := servers[(first+int(count.Add(1))-1)%len(servers)]
		server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", s.Port))
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(server, client) // either side may hang up
			_ = server.Close()
		}()
		_, _ = io.Copy(client, server)
	})
}

// The owner is alone on a server that drops its routes, and refuses new ones. The status then names that server.
func TestLonelyServerKillsNoApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for _, balanced := range []bool{false, true} {
		t.Run(fmt.Sprint("balanced=", balanced), func(t *testing.T) {
			servers := rig.StartServers(t, "")
			w, nc := newWorld(t, "lease: 5s\n", three...), natstest.Connect(t, servers[1].URL(""))
			login := []string{"--server", servers[1].URL("")}
			var nodes []*rig.Process
			for i, name := range three {
				url := rig.URLs(slices.Concat(servers[i:], servers[:i]))
				if balanced {
					url = balance(t, servers, i)
				}
				nodes = append(nodes, w.node(name, "--server", url))
			}
			for _, name := range three {
				w.waitUp(nc, name)
			}
			w.must(append([]string{"start", app, "--all"}, login...)...)
			first := w.waitStart(1, []string{"node1"}, "normal")
			w.waitStatus("the short lease holds", func(d status.Document) bool {
				return len(d.NodesWhere(func(n status.Node) bool { return n.ShortLeaseMS > 0 && n.LeaseReason == "" })) == 3
			}, login...)

			routes := regexp.MustCompile(`routes: \[.*\]`).Find(read(t, servers[0].Conf))
			servers[0].Reload(string(routes), "routes: [nats://127.0.0.1:"+fmt.Sprint(servers[0].Route)+"], authorization {user: nobody, password: knows}")
			wait.For(t, "the owner names the lonely server", func() bool {
				d, err := w.ask(nc, "node1")
				dead := explain.Troubles(&d).Of(trouble.ReplicaDown)
				return err == nil && len(dead) == 1 && strings.Contains(dead[0].Text, "server s1 ")
			})
			if all := w.starts(); len(all) != 1 || !first.alive() {
				t.Errorf("starts of the app: %v\n%s", all, nodes[0].Stderr())
			}
		})
	}
}
