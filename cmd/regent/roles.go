package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
)

// checkRole returns an error if the role of the login does not allow the command. Only the servers
// decide whether the login has expired, because the clock of this machine may be wrong.
func (t *target) checkRole() error {
	who := t.who
	e := &remote.Error{Code: exitRefused, What: title(t.command)}
	switch least := cmp.Or(t.needs, access.Role(t.command.Annotations[leastRole])); {
	case who.Cluster != "" && who.Cluster != t.cluster:
		e.Err = fmt.Errorf("the login of %s is for another cluster: %s", who.Name, who.Cluster)
		e.Hint = "leave out --cluster, or " + t.newLoginHint(who.Role)
	case least == "":
		e.Err = errors.New("this command needs the cookie; no role may use it")
		e.Hint = "run this command on a machine that has the cookie, without --creds and --context"
	case !who.Role.Includes(least):
		e.Err = fmt.Errorf("%s has the role %s; this command needs the role %s", who.Name, who.Role, least)
		e.Hint = t.newLoginHint(least)
	default:
		return nil
	}
	return e
}

// reportRefusal makes the servers log and count a command that the role does not allow. It publishes to a
// subject that no role may use.
func (t *target) reportRefusal(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	t.quiet = true
	if c, err := t.connect(ctx, forFullAccess); err == nil {
		defer c.close()
		_ = c.nc.Publish("refused."+node.Token(title(t.command)), nil)
		_ = c.nc.FlushWithContext(ctx)
	}
}

func (t *target) newLoginHint(r access.Role) string {
	hint := fmt.Sprintf("ask somebody who has the cookie to run: regent cookie creds --role %s --name %s --dir %[2]s", r, t.who.Name)
	if t.cluster != defaultCluster {
		hint += " --cluster " + t.cluster
	}
	return hint
}

func (t *target) expired() bool { return !t.who.Expires.IsZero() && time.Now().After(t.who.Expires) }

func (t *target) refusedError(err error) error {
	e := &remote.Error{Code: exitRefused, What: "connect", Err: err}
	switch {
	case errors.Is(err, nats.ErrSecureConnWanted):
		e.Hint = "this server does not use TLS. Your login was not sent. Name a server with TLS: --server tls://HOST:4222"
		if dir, _ := t.files.WithDir(); dir.Server != "" {
			e.Hint += "; the login was made for " + dir.Server
		}
	case cred.ForeignCertificate(err) && (t.isNKey || t.who.Role == ""):
		e.Hint = "name the CA of the server's certificate with --tlsca FILE, and use a host name that the certificate has"
	case t.expired():
		e.Err = fmt.Errorf("the login of %s expired at %s: %w", t.who.Name, t.who.Expires.UTC().Format(time.RFC3339), err)
		e.Hint = t.newLoginHint(t.who.Role)
	case t.isNKey && errors.Is(err, nats.ErrAuthorization):
		e.Hint = fmt.Sprintf("the NATS servers don't have the key of %s. Add the line that \"regent cookie creds\" printed, then reload the servers. If the login was revoked, ask for a new one", t.who.Name)
	case t.isNKey:
		e.Hint = "this server does not accept the key of this login. Check --server"
	case t.who.Role != "":
		e.Hint = "the login was revoked or has expired, or it belongs to another cluster or an older cookie; " + t.newLoginHint(t.who.Role)
	case t.context != "" && t.login.HasLogin():
		e.Hint = "check the credentials of nats context " + t.context
	case t.login.User != "":
		e.Hint = "check the user and the password in the server's URL (--server, NATS_URL). Write special characters as in any URL, such as %2F for /"
	case t.login.Token != "":
		e.Hint = "check the token in the server's URL (--server, NATS_URL). A user needs a password: nats://USER:PASSWORD@HOST"
	default:
		e.Hint = "use this cluster's cookie (--cookie-file, REGENT_COOKIE_FILE) or credentials (--creds, --nkey, --context); compare with: regent cookie show. If the node has a login of its own, commands need it too"
	}
	return e
}
