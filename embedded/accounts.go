package embedded

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded/internal/natsd"
)

// accountsMax limits the accounts that a server creates for unknown apps. The server looks up an
// account before it checks the login, and keeps the account until the server stops. Without a
// limit, one app could request accounts until the memory is full: each takes 24 KiB.
const accountsMax = 500

// accounts is the NATS server's account resolver: it supplies the token with each account's rights and
// signing keys. It creates an app's account when the server first asks for it. So a server needs no list
// of apps, and need not ask other servers.
type accounts struct {
	server.MemAccResolver                        // Fetch reads the tokens of the cluster's own accounts here
	current               *cred.CurrentAuthority // ChangeCookie replaces the authority in it
	first                 *cred.Authority        // the server trusts the operator of this authority
	known                 func() []string        // Options.Apps
	loaded                chan struct{}          // closed after loadAll, or after a failed start

	loading sync.Mutex
	running *server.Server // nil before loadAll

	mu      sync.Mutex
	asked   map[string]bool // accounts of apps that the server has asked for
	revoked []string        // public keys of revoked logins
}

func newAccounts(a *cred.Authority, known func() []string, revoked []string) *accounts {
	if known == nil {
		known = func() []string { return nil }
	}
	return &accounts{current: cred.NewCurrentAuthority(a), first: a, known: known, loaded: make(chan struct{}), asked: map[string]bool{}, revoked: revoked}
}

// storeAll stores the tokens of the cluster's own accounts. Call it before the server starts.
func (r *accounts) storeAll() error {
	tokens, err := r.tokens()
	if err != nil {
		return err
	}
	for name, token := range tokens {
		if err := r.Store(name, token); err != nil {
			return err
		}
	}
	return nil
}

// loadAll makes the running server load the cluster's own accounts. Connections from clients and other
// servers wait until loadAll has finished. Otherwise several connections would load an account at the
// same time. nats-server can then lose imports, and requests to JetStream or to the nodes get no answer
// until the server restarts.
func (r *accounts) loadAll(ns *server.Server) error {
	defer close(r.loaded)
	r.loading.Lock()
	r.running = ns
	r.loading.Unlock()
	_, err := ns.LookupAccount(r.first.Identity().Cluster) // first, because the others import from it
	for name := range r.first.AccountJWTs(r.first, nil) {
		_, otherErr := ns.LookupAccount(name)
		err = cmp.Or(err, otherErr)
	}
	return err
}

// Fetch is called by the server for each account that it does not have yet, or that has expired.
func (r *accounts) Fetch(name string) (string, error) {
	if !r.first.Identity().IsAppAccount(name) {
		return r.MemAccResolver.Fetch(name)
	}
	name = strings.Clone(name) // it may lie in the read buffer of a route
	if !r.canAddAccount(name) {
		return "", server.ErrMissingAccount
	}
	r.loading.Lock()
	defer r.loading.Unlock()
	token, err := r.current.Get().AppAccountJWT(name, r.first)
	if err != nil || r.running == nil {
		return token, err
	}
	return natsd.LoadAccount(r.running, name, token)
}

// canAddAccount reports whether the server may create one more account. The limit does not apply to
// known apps, so an attacker can't keep these apps out.
func (r *accounts) canAddAccount(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.asked) >= accountsMax && !r.asked[name] {
		unknown := maps.Clone(r.asked)
		unknown[name] = true
		for _, app := range r.known() {
			delete(unknown, r.first.Identity().AppAccount(app))
		}
		if unknown[name] && len(unknown) > accountsMax {
			return false
		}
	}
	r.asked[name] = true
	return true
}

// tokens returns the tokens of all accounts, made with the current cookies.
func (r *accounts) tokens() (_ map[string]string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.current.Get()
	tokens := now.AccountJWTs(r.first, r.revoked)
	for name := range r.asked {
		if tokens[name], err = now.AppAccountJWT(name, r.first); err != nil {
			return nil, err
		}
	}
	return tokens, nil
}

// ChangeCookie gives the running server new cookies. New connections must use them. The server
// disconnects clients whose login was signed by a cookie that is no longer accepted. Routes between
// voters stay connected.
//
// The server still trusts the NATS operator key that it was started with. This is safe: only this
// process gives account tokens to the server, and the tokens name only the accepted signers.
func (s *Server) ChangeCookie(a *cred.Authority) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	before := s.accounts.current.Get()
	s.accounts.current.Set(a)
	if err := s.updateAccounts(func(string) bool { return true }); err != nil {
		return fmt.Errorf("change to the other cookie: %w", err)
	}
	dropped := slices.DeleteFunc(before.Signers(), func(key string) bool { return slices.Contains(a.Signers(), key) })
	conns, err := s.nats.Connz(&server.ConnzOptions{Username: true, Limit: s.nats.NumClients() + 1<<10})
	if err != nil {
		return fmt.Errorf("change to the other cookie: %w", err)
	}
	for _, c := range conns.Conns {
		if slices.Contains(dropped, c.IssuerKey) {
			s.log.Info("the server has disconnected a client whose cookie is not accepted any more", "name", c.Name, "addr", c.IP)
			_ = s.nats.DisconnectClientByID(c.Cid) // the client may have left already
		}
	}
	return nil
}

// Revoke refuses people's logins with these public keys from now on and closes their connections.
// Each call replaces the list of the previous call.
//
// Revoke updates only the accounts of people's logins. An update of an account makes the server drop the
// answers to that account's pending requests.
func (s *Server) Revoke(keys []string) error {
	s.reconfiguring.Lock()
	defer s.reconfiguring.Unlock()
	s.accounts.mu.Lock()
	s.accounts.revoked = keys
	s.accounts.mu.Unlock()
	if err := s.updateAccounts(s.accounts.first.Identity().IsRoleAccount); err != nil {
		return fmt.Errorf("revoke logins: %w", err)
	}
	return nil
}

func (s *Server) updateAccounts(selected func(name string) bool) error {
	tokens, err := s.accounts.tokens()
	if err != nil {
		return err
	}
	for name, token := range tokens {
		if !selected(name) {
			continue
		}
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
	}
	return nil
}
