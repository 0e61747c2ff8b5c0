package embedded

import (
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
)

// accountsMax limits the accounts that a server creates for unknown apps. The server looks up an
// account before it checks the login, and keeps the account until the server stops. Without a
// limit, one app could request accounts until the memory is full: each takes 24 KiB.
const accountsMax = 500

// accounts tells the server the rights of each account and the valid signers of its users. It
// creates an app's account at the server's first request. So each server knows every app at once,
// without a list and without asking other servers.
type accounts struct {
	server.MemAccResolver // holds the tokens made so far
	authority             *cred.CurrentAuthority
	startAuthority        *cred.Authority // the server trusts the operator of this authority
	known                 func() []string // Options.Apps

	mu      sync.Mutex
	asked   map[string]bool // accounts of apps that the server has asked for
	revoked []string        // public keys of revoked logins
}

// newAccounts returns a resolver that has the cluster's own accounts.
func newAccounts(authority *cred.CurrentAuthority, known func() []string, revoked []string) (*accounts, error) {
	if known == nil {
		known = func() []string { return nil }
	}
	r := &accounts{authority: authority, startAuthority: authority.Get(), known: known, asked: map[string]bool{}, revoked: revoked}
	tokens, err := r.tokens()
	if err != nil {
		return nil, err
	}
	for name, token := range tokens {
		if err := r.Store(name, token); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// Fetch is called by the server for each account that it does not have yet.
func (r *accounts) Fetch(name string) (string, error) {
	if token, err := r.MemAccResolver.Fetch(name); err == nil {
		return token, nil
	}
	if !r.startAuthority.Identity().IsAppAccount(name) || !r.admit(name) {
		return "", server.ErrMissingAccount
	}
	token, err := r.authority.Get().AppAccountJWT(name, r.startAuthority)
	if err != nil {
		return "", err
	}
	return token, r.Store(name, token)
}

// admit reports whether the server may create one more account. Accounts of known apps don't count,
// so an attacker can't keep these apps out.
func (r *accounts) admit(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.asked) >= accountsMax && !r.asked[name] {
		known := map[string]bool{}
		for _, app := range r.known() {
			known[r.startAuthority.Identity().AppAccount(app)] = true
		}
		unknown := 0
		for asked := range r.asked {
			if !known[asked] {
				unknown++
			}
		}
		if unknown >= accountsMax && !known[name] {
			return false
		}
	}
	r.asked[name] = true
	return true
}

func (r *accounts) revoke(keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.revoked = keys
}

// tokens returns the tokens of all accounts, made with the current cookies.
func (r *accounts) tokens() (map[string]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.authority.Get()
	tokens, err := now.AccountJWTs(r.startAuthority, r.revoked)
	if err != nil {
		return nil, err
	}
	for name := range r.asked {
		if tokens[name], err = now.AppAccountJWT(name, r.startAuthority); err != nil {
			return nil, err
		}
	}
	return tokens, nil
}
