// Package remote (not for users) reads a cluster over NATS, and gives it commands. The commands of regent, the page in the
// browser, "regent top" and "regent notify" all use it.
package remote

import (
	"context"
	"slices"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Client reaches one cluster with one login.
type Client struct {
	Service   service.Client
	APIPrefix string      // of JetStream; empty: the usual one
	Local     []node.Name // the cluster's nodes on this machine
	Conn      *bus.Conn   // the connection of Service; if it is set, a second opinion also uses its other servers
	User      string      // who gives the orders, in the sender's own words

	// Own is set inside a node. It returns that node's status, which saves encoding and decoding it.
	Own func(context.Context) status.Document
}

func (c Client) storeOptions() kv.Options {
	return kv.Options{Cluster: string(c.Service.Cluster), APIPrefix: c.APIPrefix, Attempt: service.AskMax, AttemptMax: kv.SlowLink}
}

// Store returns the cluster's bucket. Only the cluster's own account can write to it.
func (c Client) Store() *kv.Store { return kv.Assume(c.Service.Conn, c.storeOptions()) }

// History returns the cluster's history.
func (c Client) History() *kv.History { return kv.BindHistory(c.Store()) }

// NearNodes returns the nodes on this machine, and the node whose server the client uses.
func (c Client) NearNodes() []node.Name {
	names := slices.Clone(c.Local)
	if n, err := node.Parse(c.Service.Conn.ConnectedServerName()); err == nil {
		names = append(names, n)
	}
	return names
}

// AllNodes returns the nodes that answer.
func (c Client) AllNodes(ctx context.Context) []node.Name {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	names, _ := c.Service.Discover(ctx) // on error, the list is simply empty
	return names
}

// OnVoters reports whether the client's server is inside a regent node.
func (c Client) OnVoters() bool {
	_, err := node.Parse(c.Service.Conn.ConnectedServerName())
	return err == nil
}
