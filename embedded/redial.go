package embedded

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/resolve"
)

// nats-server stops dialing a voter once that voter's host name has led to another server, or to itself. That happens
// when containers swap their addresses. If both voters give up, they stay apart.

// redialEvery leaves the usual case to nats-server, which dials much more often.
const redialEvery = 2 * time.Second

// route is one of the connections to a voter.
type route struct {
	voter   string
	account string // "" for the connection that all other accounts share
}

// redialVoters opens the routes that stay missing although their voter answers.
func (s *Server) redialVoters(ctx context.Context) {
	var before []route
	for async.Sleep(ctx, redialEvery+rand.N(redialEvery/4)) { // two voters that dial at once may refuse both routes
		missing := s.missingRoutes()
		for _, p := range s.voters.Load().peers {
			var accounts []string
			for _, r := range missing {
				if r.voter == p.Name && slices.Contains(before, r) {
					accounts = append(accounts, r.account)
				}
			}
			s.redial(ctx, p, accounts)
		}
		before = missing
	}
}

// missingRoutes looks only at voters with a host name.
func (s *Server) missingRoutes() (missing []route) {
	id := s.Authority().Identity()
	for _, p := range s.voters.Load().peers {
		host, _ := splitAddr(p.ClusterAddr)
		if p.Name != s.options.Name && net.ParseIP(host) == nil {
			missing = append(missing, route{p.Name, ""}, route{p.Name, id.System}, route{p.Name, id.Cluster})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	open, err := s.nats.Routez(nil)
	if err != nil {
		return nil
	}
	for _, r := range open.Routes {
		missing = slices.DeleteFunc(missing, func(m route) bool { return m == route{r.RemoteName, r.Account} })
	}
	return missing
}

func (s *Server) redial(ctx context.Context, p Peer, accounts []string) {
	if len(accounts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, redialEvery)
	defer cancel()
	if name, _ := ProbePeer(ctx, s.Authority(), p.ClusterAddr); name != p.Name {
		return
	}
	s.log.Debug("a voter answers, but routes to it are missing: dialing it again", "peer", p.Name, "routes", len(accounts))
	for _, account := range accounts {
		conn, err := resolve.Dial(ctx, p.ClusterAddr)
		if err != nil {
			return
		}
		keep := context.AfterFunc(ctx, func() { _ = conn.Close() })
		natsd.OpenRoute(s.nats, conn, p.ClusterAddr, account)
		keep()
	}
}
