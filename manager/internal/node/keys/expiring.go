package keys

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/trouble"
)

// This file reads when the logins and certificates of a node end. Package access judges them.

const readEvery = 5 * time.Second

// Servers are the servers of an external NATS.
type Servers interface {
	// Chains returns the verified chains of certificates, by the name of each server that answers. It is empty without TLS.
	Chains(context.Context) map[string][][]*x509.Certificate
	// Reconnects grows with each new connection of the node.
	Reconnects() uint64
}

// ExpiryWatch has what one node uses.
type ExpiryWatch struct {
	Login   cred.Access
	Page    string  // the file with the certificate of the page; empty: none
	Servers Servers // nil: the voters' certificates never end
	Remark  func(trouble.Trouble)
}

// Run keeps the node's remarks current until ctx ends.
func (w ExpiryWatch) Run(ctx context.Context) {
	if w.Servers == nil && w.Page == "" {
		return
	}
	var ofServers []access.Expiry
	var askedAt time.Time
	var reconnects uint64
	said := map[trouble.Kind]string{}
	say := func(kind trouble.Kind, items []access.Expiry, advice string) {
		if text := access.ExpiryText(time.Now(), items); text != said[kind] {
			said[kind] = text
			w.Remark(trouble.Trouble{Kind: kind, Text: text, Advice: advice})
		}
	}
	for {
		say(trouble.LoginExpires, w.logins(), "Replace the file. The node needs no restart")
		say(trouble.CertificateExpires, w.files(), "Replace the file. The node needs no restart")
		if w.Servers != nil {
			count := w.Servers.Reconnects()
			if access.AskServers(time.Since(askedAt), said[trouble.ServerCertificate] != "", count != reconnects) {
				askedAt, reconnects = time.Now(), count
				if chains := w.Servers.Chains(ctx); len(chains) > 0 { // an expired certificate lets nobody in
					ofServers = itemsOf(chains)
				}
			}
			say(trouble.ServerCertificate, ofServers, "Replace that certificate, and reload the servers")
		}
		if !bus.SleepToBeat(ctx, readEvery) {
			return
		}
	}
}

func (w ExpiryWatch) logins() []access.Expiry {
	grant, _, _ := cred.ReadRole(w.Login)
	file := w.Login.Creds
	if file == "" {
		file = w.Login.NKey
	}
	return []access.Expiry{{What: "the login in " + file, Ends: grant.Expires}}
}

func (w ExpiryWatch) files() (items []access.Expiry) {
	if chain := certificatesIn(w.Login.Cert); len(chain) > 0 {
		items = append(items, access.Expiry{What: "the client certificate " + w.Login.Cert, Ends: slices.MinFunc(chain, byEnd).NotAfter})
	}
	if all := certificatesIn(w.Login.CA); len(all) > 0 { // an old CA may stay beside its successor; itemsOf sees which one is in use
		items = append(items, access.Expiry{What: "the CA certificate " + w.Login.CA, Ends: slices.MaxFunc(all, byEnd).NotAfter})
	}
	if chain := certificatesIn(w.Page); len(chain) > 0 {
		items = append(items, access.Expiry{What: "the page's certificate " + w.Page, Ends: slices.MinFunc(chain, byEnd).NotAfter})
	}
	return items
}

// itemsOf returns for each server the certificate that ends first, in the chain that lasts longest.
func itemsOf(servers map[string][][]*x509.Certificate) (items []access.Expiry) {
	for _, name := range slices.Sorted(maps.Keys(servers)) {
		var best access.Expiry
		for _, chain := range servers[name] {
			first := slices.MinFunc(chain, byEnd)
			item := access.Expiry{What: "the certificate of NATS server " + name, Ends: first.NotAfter}
			if first != chain[0] {
				item.What = "the CA behind the NATS servers' certificates"
			}
			if item.Ends.After(best.Ends) {
				best = item
			}
		}
		items = append(items, best)
	}
	return items
}

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

func certificatesIn(file string) (all []*x509.Certificate) {
	text, _ := os.ReadFile(file) // a file that can't be read has no date
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}
