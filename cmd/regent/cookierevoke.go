package main

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// askLogins reads or changes the list of logins at node n, and returns the list.
func (c *client) askLogins(ctx context.Context, n node.Name, r service.Request) (access.Logins, error) {
	r.Verb = service.VerbLogin
	var reply service.LoginReply
	err := c.Ask(ctx, n, r, &reply)
	return reply.Logins, err
}

func newCookieRevoke() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke all logins of one person or program",
		Long: `Ends all logins that "regent cookie creds --role" has made for NAME. The nodes' NATS servers
disconnect these logins at once, and refuse them from then on.

On an external NATS the nodes refuse all requests of these logins at once. The command says
which keys to remove from the configuration of the servers. Until you remove the keys, the
logins can still read the cluster's history. An admin can also still read the records.`,
		Example: `  regent cookie revoke alice`,
		RunE: func(_ *cobra.Command, args []string) error {
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error { return c.revoke(ctx, doc, args[0]) })
		},
	}
	t.bind(cmd)
	return cmd
}

// revoke changes the list of logins at one node, and then makes all other nodes read the list.
func (c *client) revoke(ctx context.Context, doc *status.Document, name string) error {
	all, err := c.askLogins(ctx, doc.Node, service.Request{Revoke: name})
	if err != nil {
		return err
	}
	for _, n := range doc.Nodes {
		if n.Name == doc.Node || n.State == status.NodeLeft {
			continue
		}
		if n.State == status.NodeDown {
			warnf(c.command, "%s is down. It will refuse the revoked logins when it is back", n.Name)
		} else if err := c.Ask(ctx, n.Name, service.Request{Verb: service.VerbLogin}, nil); err != nil {
			warnf(c.command, "could not tell %s: %v. That node tries to read the list of logins at least once a minute", n.Name, err)
		}
	}
	lines := []string{"all logins of " + name + " are revoked"}
	if doc.Quorum.Mode == status.External {
		lines = append(lines, "Remove these keys from the configuration of each NATS server. Then run: nats-server --signal reload")
		for _, l := range all {
			if strings.EqualFold(l.Name, name) {
				lines = append(lines, "  "+l.Key)
			}
		}
	}
	return printf(c.command, "%s\n", strings.Join(lines, "\n"))
}

func newCookieLogins() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:         "logins",
		Annotations: reads(onlyCookie),
		Short:       "List who has a login, and with which role",
		Example:     `  regent cookie logins`,
		RunE:        func(*cobra.Command, []string) error { return t.runWithStatus(listLogins) },
	}
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

func listLogins(ctx context.Context, c *client, doc *status.Document) error {
	all, err := c.askLogins(ctx, doc.Node, service.Request{})
	if err != nil {
		return err
	}
	if wantsJSON(c.command) {
		return printJSON(c.command.OutOrStdout(), struct {
			Schema int           `json:"schema"`
			Logins access.Logins `json:"logins"`
		}{1, append(access.Logins{}, all...)})
	}
	a, next, err := c.cookie.authorities(c.cluster)
	if err != nil {
		return err
	}
	servers := access.Servers{External: doc.Quorum.Mode == status.External, Cookies: a.Fingerprints()}
	if next != nil {
		servers.Cookies = append(servers.Cookies, next.Fingerprint())
	}
	for _, l := range all {
		if why := servers.Check(l, time.Now()); servers.External && why != nil {
			warnf(c.command, "%s: %v. This login can read the history while the NATS servers have its key %s. An admin can also read the records", l.Name, why, l.Key)
		}
	}
	return printf(c.command, "%s", loginTable(all, servers, time.Now()))
}

func loginTable(all access.Logins, s access.Servers, now time.Time) string {
	states := map[error]string{nil: "valid", access.ErrRevoked: "revoked", access.ErrExpired: "expired", access.ErrEnded: "ended"}
	var rows [][]string
	for _, l := range all {
		expires := "never"
		if !l.Expires.IsZero() {
			expires = l.Expires.UTC().Format("2006-01-02 15:04")
		}
		rows = append(rows, []string{l.Name, string(l.Role), states[s.Check(l, now)], l.Issued.UTC().Format("2006-01-02 15:04"), expires})
	}
	return table("NAME ROLE STATE ISSUED EXPIRES", rows)
}
