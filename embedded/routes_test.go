package embedded_test

import (
	"net"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// private returns an unexported field of the struct that p points to.
func private(p reflect.Value, name string) reflect.Value {
	f := p.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

func locked(p reflect.Value, do func()) {
	mu := private(p, "mu").Addr().Interface().(sync.Locker)
	mu.Lock()
	defer mu.Unlock()
	do()
}

// registerClosedRoute does what a race in nats-server does: it registers the route of the cluster's account after its
// end. No dial follows, as if the server had refused it as a duplicate.
func registerClosedRoute(t *testing.T, s *embedded.Server) {
	ns := private(reflect.ValueOf(s), "nats")
	var routes, id, route reflect.Value
	wait.For(t, "a route is open", func() (open bool) {
		locked(ns, func() {
			routes = private(ns, "accRoutes").MapIndex(reflect.ValueOf(s.Authority().Identity().Cluster))
			for id, route = range routes.Seq2() {
				locked(route, func() {
					if conn, ok := private(route, "nc").Interface().(net.Conn); ok && private(route, "rref").IsZero() {
						private(route, "rref").SetUint(1) // the server dials when this count falls to 0
						open, _ = true, conn.Close()
					}
				})
			}
		})
		return open
	})
	wait.For(t, "the route has ended", func() (ended bool) {
		locked(ns, func() {
			locked(route, func() {
				if ended = routes.Len() == 0 && private(route, "rref").Uint() == 1; ended {
					private(route, "rref").SetZero()
					routes.SetMapIndex(id, route)
				}
			})
		})
		return ended
	})
}

func TestClosedRouteDoesNotSeparateVotersForEver(t *testing.T) {
	c := embeddedtest.NewCluster(t, 3)
	o := c.Options(1)
	o.Voters = slices.Clone(o.Voters)
	o.Voters[0].ClusterAddr = port.Addrs(t, 1)[0] // so only the other server can dial
	b := embeddedtest.StartWith(t, o)
	registerClosedRoute(t, embeddedtest.StartWith(t, c.Options(0)))
	if _, err := c.Conn(1).Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	nc := c.Conn(0)
	wait.For(t, "an answer from "+b.ClientURL(), func() bool {
		_, err := nc.Request("echo", nil, time.Second)
		return err == nil
	})
}
