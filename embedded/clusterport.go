package embedded

import (
	"context"
	"net"
	"net/url"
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
func (s *Server) takeClusterPort(ctx context.Context) error {
	listener, err := listenerOf(s.nats, "routeListener")
	if err != nil {
		return err
	}
	theirs := (*listener).(*net.TCPListener)
	// Stop the server's loop first: the socket blocks for a moment while it is copied. If it were
	// closed instead, the server would retry without a pause.
	if err := theirs.SetDeadline(time.Unix(1, 0)); err != nil {
		return err
	}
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
	return nil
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
