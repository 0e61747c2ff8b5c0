package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
)

// loginRequest reads or changes the list of logins at one node. After a revocation it makes all other
// nodes read the list.
func (t *target) loginRequest(ctx context.Context, r service.Request, warn io.Writer) (all access.Logins, external bool, err error) {
	c, err := t.open(ctx, warn)
	if err != nil {
		return nil, false, err
	}
	defer c.close()
	doc, err := c.status(ctx)
	if err != nil {
		return nil, false, err
	}
	external = doc.Quorum.Mode == status.External
	var reply service.LoginReply
	if err := c.ask(ctx, doc.Node, r, &reply); err != nil {
		return nil, external, err
	}
	if r.Revoke == "" {
		return reply.Logins, external, nil
	}
	for _, n := range doc.Nodes {
		if n.Name == doc.Node || n.State == status.NodeLeft {
			continue
		}
		if n.State == status.NodeDown {
			fmt.Fprintf(warn, "regent: warning: %s is down. It will refuse the revoked logins when it is back\n", n.Name)
		} else if err := c.ask(ctx, n.Name, service.Request{Verb: service.VerbLogin}, nil); err != nil {
			fmt.Fprintf(warn, "regent: warning: could not tell %s: %v. It tries to read the list of logins at least once a minute\n", n.Name, err)
		}
	}
	return reply.Logins, external, nil
}

func newCookieRevoke() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "End all logins that were made for somebody",
		Long: `Ends all logins of that name which "regent cookie creds --role" has made. The nodes' NATS
servers close their connections at once and refuse new ones.

On an external NATS the nodes refuse all requests of these logins at once. The command says
which keys to remove from the configuration of the servers. Until then these logins can still
read the cluster's history, and those of admins also the records.`,
		Example: `  regent cookie revoke alice`,
		Args:    arguments(false, "NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			all, external, err := t.loginRequest(cmd.Context(), service.Request{Verb: service.VerbLogin, Revoke: args[0]}, cmd.ErrOrStderr())
			if err != nil {
				return failed("cookie revoke", err)
			}
			var keys []string
			for _, l := range all {
				if strings.EqualFold(l.Name, args[0]) {
					keys = append(keys, l.Key)
				}
			}
			said := fmt.Sprintf("all logins of %s are revoked\n", args[0])
			if external {
				said += "Remove these keys from the configuration of each NATS server. Then run: nats-server --signal reload\n  " + strings.Join(keys, "\n  ") + "\n"
			}
			_, err = io.WriteString(cmd.OutOrStdout(), said)
			return failed("cookie revoke", err)
		},
	}
	t.bind(cmd)
	return cmd
}

func newCookieLogins() *cobra.Command {
	var t target
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "logins",
		Short:   "List who has a login, and with which role",
		Example: `  regent cookie logins`,
		Args:    arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, external, err := t.loginRequest(cmd.Context(), service.Request{Verb: service.VerbLogin}, cmd.ErrOrStderr())
			if err != nil {
				return failed("cookie logins", err)
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), struct {
					Schema int           `json:"schema"`
					Logins access.Logins `json:"logins"`
				}{1, append(access.Logins{}, all...)})
			}
			a, next, err := t.cookie.authorities(t.cluster)
			if err != nil {
				return failed("cookie logins", err)
			}
			servers := access.Servers{External: external, Cookies: a.Fingerprints()}
			if next != nil {
				servers.Cookies = append(servers.Cookies, next.Fingerprint())
			}
			for _, l := range all {
				if why := servers.Check(l, time.Now()); external && why != nil {
					fmt.Fprintf(cmd.ErrOrStderr(), "regent: warning: %s: %v. It can read the history (an admin: the records, too) while the NATS servers have its key %s\n", l.Name, why, l.Key)
				}
			}
			return failed("cookie logins", printLogins(cmd.OutOrStdout(), all, servers, time.Now()))
		},
	}
	t.bind(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func printLogins(w io.Writer, all access.Logins, s access.Servers, now time.Time) error {
	states := map[error]string{nil: "valid", access.ErrRevoked: "revoked", access.ErrExpired: "expired", access.ErrEnded: "ended"}
	var rows [][]string
	for _, l := range all {
		expires := "never"
		if !l.Expires.IsZero() {
			expires = l.Expires.UTC().Format("2006-01-02 15:04")
		}
		rows = append(rows, []string{l.Name, string(l.Role), states[s.Check(l, now)], l.Issued.UTC().Format("2006-01-02 15:04"), expires})
	}
	_, err := io.WriteString(w, table("NAME ROLE STATE ISSUED EXPIRES", rows))
	return failed("print", err)
}
