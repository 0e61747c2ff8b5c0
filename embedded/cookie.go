package embedded

import (
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
)

// ChangeCookie changes the cookies of the running server to those of a. New connections use and
// require them. ChangeCookie disconnects clients whose login was signed by a cookie that a does not
// accept. Routes between voters stay.
//
// The server still trusts the operator that it was started with. This is safe: only this process
// supplies account tokens, and they name the signers that a accepts.
func (s *Server) ChangeCookie(a *cred.Authority) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	before := s.authority.Get()
	s.authority.Set(a)
	if err := s.updateAccounts(func(string) bool { return true }); err != nil {
		return fmt.Errorf("other cookie: %w", err)
	}
	return s.disconnect(slices.DeleteFunc(before.Signers(), func(key string) bool { return slices.Contains(a.Signers(), key) }))
}

// Revoke refuses people's logins with these public keys from now on and closes their connections.
// keys replaces the list of the previous call.
//
// Revoke updates only the accounts of people's logins. When an account is updated, the server loses
// the return path of answers to its open requests.
func (s *Server) Revoke(keys []string) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	s.accounts.revoke(keys)
	if err := s.updateAccounts(s.accounts.startAuthority.Identity().IsRoleAccount); err != nil {
		return fmt.Errorf("revoke logins: %w", err)
	}
	return nil
}

func (s *Server) updateAccounts(which func(name string) bool) error {
	tokens, err := s.accounts.tokens()
	if err != nil {
		return err
	}
	for name, token := range tokens {
		if !which(name) {
			continue
		}
		if err := s.updateAccount(name, token); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) updateAccount(name, token string) error {
	claims, err := jwt.DecodeAccountClaims(token)
	if err != nil {
		return err
	}
	if err := s.accounts.Store(name, token); err != nil {
		return err
	}
	account, err := s.nats.LookupAccount(name)
	if err != nil {
		return err
	}
	s.nats.UpdateAccountClaims(account, claims)
	return nil
}

// disconnect closes the connections of users that were signed by one of these keys.
func (s *Server) disconnect(signers []string) error {
	if len(signers) == 0 {
		return nil
	}
	conns, err := s.nats.Connz(&server.ConnzOptions{Username: true, Limit: s.nats.NumClients() + 1<<10})
	if err != nil {
		return fmt.Errorf("other cookie: %w", err)
	}
	for _, c := range conns.Conns {
		if slices.Contains(signers, c.IssuerKey) {
			s.log.Info("disconnected: its cookie is not accepted any more", "name", c.Name, "addr", c.IP)
			_ = s.nats.DisconnectClientByID(c.Cid) // the client may have left already
		}
	}
	return nil
}
