package natsd

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

//go:linkname forEachRoute github.com/nats-io/nats-server/v2/server.(*Server).forEachRoute
func forEachRoute(s *server.Server, f func(route unsafe.Pointer))

//go:linkname removeRoute github.com/nats-io/nats-server/v2/server.(*Server).removeRoute
func removeRoute(s *server.Server, route unsafe.Pointer)

//go:linkname reconnect github.com/nats-io/nats-server/v2/server.(*client).reconnect
func reconnect(route unsafe.Pointer)

// ReplaceClosedRoutes makes the server forget its closed routes, and dial them again.
//
// If a route times out at the end of its handshake, nats-server can register it after it was closed. The server would keep
// that route for ever, and refuse each new one as a duplicate.
func ReplaceClosedRoutes(ns *server.Server) {
	for _, route := range routesOf(ns) {
		if holdIfClosed(route) {
			removeRoute(ns, route)
			reconnect(route)
		}
	}
}

func routesOf(ns *server.Server) (routes []unsafe.Pointer) {
	mu := field(reflect.ValueOf(ns), "mu").Addr().Interface().(*sync.RWMutex)
	mu.RLock()
	defer mu.RUnlock()
	forEachRoute(ns, func(route unsafe.Pointer) { routes = append(routes, route) })
	return routes
}

// holdIfClosed takes a reference to a closed route. reconnect drops one, and dials if that was the last.
func holdIfClosed(route unsafe.Pointer) bool {
	c := reflect.NewAt(inside(typeAt("Server.accRoutes")), route)
	mu := field(c, "mu").Addr().Interface().(*sync.RWMutex)
	mu.Lock()
	defer mu.Unlock()
	if !field(c, "nc").IsNil() {
		return false
	}
	references := field(c, "rref")
	references.SetUint(references.Uint() + 1)
	return true
}
