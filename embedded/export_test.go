package embedded

import "github.com/nats-io/nats-server/v2/server"

// StartCompanion starts a companion without its voter.
func StartCompanion(o Options) (*server.Server, error) {
	s := &Server{options: o, accounts: newAccounts(o.Authority, nil, nil)}
	err := s.startCompanion()
	return s.companion, err
}

func (s *Server) NATS() *server.Server { return s.nats }
