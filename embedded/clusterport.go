package embedded

import (
	"context"
	"net"
	"net/url"
	"reflect"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server accepts any number of connections to its cluster port. Strangers could use up the
// open files of the process, and JetStream could not write. So regent accepts in its place.

// createRoute returns when the TLS handshake is over.
//
//go:linkname createRoute github.com/nats-io/nats-server/v2/server.(*Server).createRoute
func createRoute(s *server.Server, conn net.Conn, dialed *url.URL, _ server.RouteType, gossip byte, account string) unsafe.Pointer

// acceptPause is the pause after an error of Accept.
const acceptPause = 50 * time.Millisecond

// takeClusterPort accepts the connections to the cluster port until ctx ends.
func (s *Server) takeClusterPort(ctx context.Context) (err error) {
	defer recoverFromOtherVersion(&err)
	theirs := (*fieldOf(reflect.ValueOf(s.nats).Elem(), "routeListener").Interface().(*net.Listener)).(*net.TCPListener)
	file, err := theirs.File()
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	ours, err := net.FileListener(file)
	if err != nil {
		return err
	}
	s.watching.Go(func() { <-ctx.Done(); _ = ours.Close() })
	s.watching.Go(func() { s.acceptRoutes(ctx, ours) })
	return theirs.SetDeadline(time.Now()) // if it were closed, the server would retry without a pause
}

func (s *Server) acceptRoutes(ctx context.Context, l net.Listener) {
	handshakes := make(slots, connsMax(filesMax())/4)
	for ctx.Err() == nil {
		conn, err := l.Accept()
		if err != nil {
			select {
			case <-ctx.Done():
			case <-time.After(acceptPause):
				s.bridge.Warnf("the cluster port accepts no connection: %v", err)
			}
			continue
		}
		if handshakes.admit(conn, s.bridge, true) {
			s.watching.Go(func() {
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				createRoute(s.nats, conn, nil, server.Implicit, 0, "")
				handshakes.release()
			})
		}
	}
}
