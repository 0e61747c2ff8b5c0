package embedded_test

import (
	"net"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/testkit/embeddedtest"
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

// registerClosedRoute does what a race in nats-server does: it registers the route of the cluster's account after its end.
func registerClosedRoute(t *testing.T, s *embedded.Server) {
	ns := private(reflect.ValueOf(s), "nats")
	var routes, id, closed reflect.Value
	embeddedtest.Eventually(t, "a closed route is registered", func() (done bool) {
		locked(ns, func() {
			routes = private(ns, "accRoutes").MapIndex(reflect.ValueOf(s.Authority().Identity().Cluster))
			if done = routes.Len() == 0 && closed.IsValid(); done {
				routes.SetMapIndex(id, closed)
				return
			}
			for id, closed = range routes.Seq2() {
				locked(closed, func() {
					if conn, ok := private(closed, "nc").Interface().(net.Conn); ok {
						_ = conn.Close()
					}
				})
			}
		})
		return done
	})
}

func TestClosedRouteDoesNotSeparateVotersForEver(t *testing.T) {
	c := embeddedtest.NewCluster(t, 3)
	a, b := embeddedtest.StartWith(t, c.Options(0)), embeddedtest.StartWith(t, c.Options(1))
	registerClosedRoute(t, a)
	if _, err := c.Conn(1).Subscribe("echo", func(m *nats.Msg) { _ = m.Respond(nil) }); err != nil {
		t.Fatal(err)
	}
	nc := c.Conn(0)
	embeddedtest.Eventually(t, "an answer from "+b.ClientURL(), func() bool {
		_, err := nc.Request("echo", nil, time.Second)
		return err == nil
	})
}
