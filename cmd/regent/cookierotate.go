package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// rotation holds the flags and state of "regent cookie rotate".
type rotation struct {
	target
	without []string

	file     string // the cookie file on this machine
	old, new *cred.Authority
	c        *client
	external bool // the NATS servers are external
}

func newCookieRotate() *cobra.Command {
	var r rotation
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the cookie while nodes and apps run",
		Long: `Replaces the cluster's cookie. No node restarts, and no app stops or moves.

First copy the new cookie to every machine, because nodes never send it. Name the new file
like the cookie file with .next added, or use the node's --also-cookie-file. The command then
takes all nodes through three steps: they accept the new cookie, use it, and drop the old one.

If a node fails a step, the command stops and both cookies still work. Repair the node and run
the command again. If a node is down, start it, or skip it with --without. A skipped node needs
the new cookie in its cookie file before it starts.

If the nodes log in to an external NATS with the cookie's key, first add the new key to those
servers and reload them. "regent cookie creds --stanza" prints the key.
Remove the old key at the end.`,
		Example: `  regent cookie init --cookie-file ~/.regent.cookie.next    # and copy it to all machines
  regent cookie rotate
  mv -f ~/.regent.cookie.next ~/.regent.cookie              # on all machines`,
		RunE: func(*cobra.Command, []string) error {
			if err := r.prepare(); err != nil {
				return err
			}
			return r.run(forFullAccess, r.rotate)
		},
	}
	r.bind(cmd)
	cmd.Flags().StringArrayVar(&r.without, "without", nil, "skip `NODE`, which is down; repeatable")
	return cmd
}

// prepare checks the flags and reads both cookies.
func (r *rotation) prepare() (err error) {
	for _, name := range r.without {
		if _, err := node.Parse(name); err != nil {
			return usage("--without", "%w", err)
		}
	}
	r.old, r.new, err = r.cookie.authorities(r.cluster)
	r.file, _ = r.cookie.path() // authorities() reports the same error
	switch next := r.file + nextSuffix; {
	case err != nil:
		return err
	case r.file == "":
		return usage("cookie rotate", "REGENT_COOKIE holds the cookie, but this command needs a cookie file. Name the file with --cookie-file")
	case r.new == nil:
		hint := "make it with: regent cookie init --cookie-file " + next + "; and copy it to all machines"
		return usage("cookie rotate", "there is no %s", next).WithHint(hint)
	case r.old.Fingerprint() == r.new.Fingerprint():
		return usage("cookie rotate", "%s and %s have the same cookie", r.file, next)
	}
	return nil
}

func (r *rotation) rotate(ctx context.Context, c *client) error {
	r.c = c
	out := r.command.OutOrStdout()
	r.addToHistory(ctx, "", "cookie rotate")
	for step, name := range []string{"accept", "use", "drop"} {
		nodes, err := r.nodes(ctx)
		if err != nil {
			return err
		}
		if err := r.stepAll(ctx, nodes, step); err != nil {
			return err
		}
		fmt.Fprintf(out, "%d/3 %-6s  %s\n", step+1, name, status.Join(nodes, ", "))
		if name == "accept" && r.c.authority != nil { // this command must use the new cookie too
			r.c.authority.Set(r.new.Accepting(r.old))
			if err := r.c.Conn.Redial(ctx); err != nil {
				return err
			}
		}
	}
	who := "the cookie with"
	if r.external {
		who = "a node whose cookie has" // the external servers may still accept other clients with the old cookie
	}
	_, err := fmt.Fprintf(out, "%s fingerprint %s is refused now. Run on every machine: mv -f %s %s\n", who, r.old.Fingerprint(), r.file+nextSuffix, r.file)
	if r.c.usesCookieKey {
		fmt.Fprintf(out, "Remove its keys from the configuration of each NATS server, then reload them: %s and, for the system account, %s\n",
			r.old.PublicKey(cred.Cluster), r.old.PublicKey(cred.System))
	}
	return err
}

// nodes returns the nodes that are up. It fails if a node is down but may return, unless the user skips
// that node.
func (r *rotation) nodes(ctx context.Context) ([]node.Name, error) {
	doc, err := r.c.AwaitStatus(ctx)
	if err != nil {
		return nil, err
	}
	r.external = doc.Quorum.Mode == status.External
	up, err := r.c.Service.Discover(ctx)
	if err != nil {
		return nil, err
	}
	var down []node.Name
	for _, n := range doc.Nodes {
		switch {
		case n.State.Alive(), slices.Contains(up, n.Name):
			up = append(up, n.Name)
		case n.State == status.NodeLeft && n.Hidden: // a hidden node that has left is not expected to return
		case !slices.Contains(r.without, string(n.Name)):
			down = append(down, n.Name)
		}
	}
	if len(down) > 0 {
		hint := "start these nodes, or skip them. A skipped node needs the new cookie before it starts. To skip one, add: --without " + string(down[0])
		return nil, failure("cookie rotate", "these nodes are down or have never run: %s", status.Join(down, ", ")).WithHint(hint)
	}
	slices.Sort(up)
	return slices.Compact(up), nil
}

// stepAll runs one step of the rotation on each node in turn.
func (r *rotation) stepAll(ctx context.Context, nodes []node.Name, step int) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, r.stepNode(ctx, n, step))
	}
	err := remote.Join(errs)
	if e, ok := errors.AsType[*remote.Error](err); ok && e.Hint == "" {
		e.Hint = "repair the node and run the command again. Until then both cookies are accepted"
		if errors.Is(err, unstable.ErrCookieKey) {
			e.Hint = "add the new cookie's key to all NATS servers, reload them, and run this command again. " +
				"To print the key, run: regent cookie creds --stanza --cookie-file " + r.file + nextSuffix
		}
	}
	return err
}

func (r *rotation) stepNode(ctx context.Context, n node.Name, step int) error {
	from, to := r.old.Fingerprint(), r.new.Fingerprint()
	states := []access.Cookies{{Use: from}, {Use: from, Also: to}, {Use: to, Also: from}, {Use: to}} // before and after each step
	var now access.Cookies
	ask := func(want access.Cookies) error {
		return r.c.Ask(ctx, n, service.Request{Verb: service.VerbCookie, Use: want.Use, Also: want.Also}, &now)
	}
	switch err := ask(access.Cookies{}); {
	case err != nil, slices.Index(states, now) > step:
		return err
	case step == 0 && now.Use == from: // the node may accept a third cookie, and must drop that one first
		if err := ask(states[0]); err != nil {
			return err
		}
	case now != states[step]:
		hint := fmt.Sprintf("this command replaces %s by %s, but the cookie file on this machine is not the cluster's. Copy the cookie file from a node", from, to)
		return failure("cookie on "+string(n), "the node uses %s, but this rotation expects other cookies", strings.Join(now.Accepted(), " and accepts ")).WithHint(hint)
	}
	return ask(states[step+1])
}
