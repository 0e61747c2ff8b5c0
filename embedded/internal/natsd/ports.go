package natsd

import (
	"context"
	"net"
	"net/url"
	"reflect"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server has no option to set a listener or a resolver.

//go:linkname createRoute github.com/nats-io/nats-server/v2/server.(*Server).createRoute
func createRoute(s *server.Server, conn net.Conn, dialed *url.URL, _ server.RouteType, gossip byte, account string) unsafe.Pointer

// Port names a listener of the server.
type Port string

// The ports of a voter.
const (
	ClientPort  Port = "listener"
	ClusterPort Port = "routeListener"
)

func (p Port) of(ns *server.Server) *net.Listener {
	return field(reflect.ValueOf(ns), string(p)).Addr().Interface().(*net.Listener)
}

// SetClientListener gives the server the listener that it uses at its start.
func SetClientListener(ns *server.Server, l net.Listener) { *ClientPort.of(ns) = l }

// StopAccepting stops an accept loop of a server that is ready, with a deadline in the past. Closing the
// listener instead would make the loop retry without a pause.
func StopAccepting(ns *server.Server, p Port) (*net.TCPListener, error) {
	theirs := (*p.of(ns)).(*net.TCPListener)
	return theirs, theirs.SetDeadline(time.Unix(1, 0))
}

// AcceptRoute hands a connection from another server to ns. It returns after the TLS handshake.
func AcceptRoute(ns *server.Server, conn net.Conn) {
	createRoute(ns, conn, nil, server.Implicit, 0, "")
}

// OpenRoute hands ns a connection that was dialed to another server. It returns after the TLS handshake.
// The account is "" for the shared route. The server does not dial again if this route fails.
func OpenRoute(ns *server.Server, conn net.Conn, addr, account string) {
	createRoute(ns, conn, &url.URL{Scheme: "nats-route", Host: addr}, server.Implicit, 0, account)
}

// Resolver looks up the hosts of routes.
type Resolver interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
}

// SetResolver must be called before the server starts.
func SetResolver(ns *server.Server, r Resolver) {
	field(reflect.ValueOf(ns), "routeResolver").Set(reflect.ValueOf(r))
}
