package embedded

import (
	"crypto/tls"
	"errors"
	"net"
	"net/url"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/embedded/internal/natsd"
)

// No raft group of nats-server starts before the server has a route. So a voter that is alone runs a
// companion: a second server without JetStream, which only keeps a route to the voter open.

// companionSuffix ends the name of a companion. No node has such a name.
const companionSuffix = "+companion"

// keepCompanion starts or stops the companion as needed. Only watchPeers calls it.
func (s *Server) keepCompanion() {
	meta := natsd.Meta(s.nats)
	needed := len(*s.peers.Load()) == 0 && meta != nil && meta.QuorumNeeded() == 1
	switch {
	case needed && s.companion == nil:
		if err := s.startCompanion(); err != nil {
			s.log.Errorf("the only voter can't start its store: %v", err)
		}
	case len(*s.peers.Load()) > 0:
		s.stopCompanion()
	case s.companion != nil:
		natsd.ReplaceClosedRoutes(s.companion)
	}
}

func (s *Server) startCompanion() error {
	o := s.options
	accounts := newAccounts(o.Authority, nil, nil)
	accounts.current = s.accounts.current
	close(accounts.loaded)
	so, err := o.serverOptions(accounts, func(tls.ConnectionState) error { return nil })
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(o.ClusterListen)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	so.ServerName, so.JetStream, so.StoreDir = o.Name+companionSuffix, false, ""
	// A server needs a client port to start its routes. MaxConn -1 refuses all clients.
	so.Host, so.Port, so.ClientAdvertise, so.MaxConn, so.AllowNonTLS = "127.0.0.1", server.RANDOM_PORT, "", -1, false
	so.Cluster.Host, so.Cluster.Port, so.Cluster.Advertise, so.Cluster.NoAdvertise = "127.0.0.1", server.RANDOM_PORT, "", true
	so.Routes = []*url.URL{{Scheme: "nats-route", Host: net.JoinHostPort(host, port)}}
	if s.companion, err = server.NewServer(so); err != nil {
		return err
	}
	s.companion.Start()
	if !s.companion.ReadyForConnections(startMax) {
		s.stopCompanion()
		return errors.New("the ports of its second server on 127.0.0.1 do not open")
	}
	// The companion only dials. Each connection that it accepted would cost the voter a file descriptor.
	_, clients := natsd.StopAccepting(s.companion, natsd.ClientPort)
	_, routes := natsd.StopAccepting(s.companion, natsd.ClusterPort)
	if err = errors.Join(clients, routes); err != nil {
		s.stopCompanion()
	}
	return err
}

func (s *Server) stopCompanion() {
	if s.companion != nil {
		s.companion.Shutdown()
		s.companion.WaitForShutdown()
		s.companion = nil
	}
}
