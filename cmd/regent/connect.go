package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"
	"github.com/synadia-io/orbit.go/natscontext"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/cmd/regent/doctor"
	"github.com/regent/regent/cmd/regent/nodefile"
	"github.com/regent/regent/policy/node"
)

// target says which cluster a command controls, and with which login.
type target struct {
	command         *cobra.Command
	server, context string
	loginFlags
	cluster string
	cookie  CookieSource
	who     cred.Grant // owner of a login with a role; zero: no such login
	key     string     // public key of that login
	byKey   bool       // that login is an nkey, for an external NATS
}

func (t *target) bind(cmd *cobra.Command) {
	t.command = cmd
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&t.server, "server", "", "NATS `URL` (default $NATS_URL, else a node on this machine)")
	fs.StringVar(&t.context, "context", "", "nats CLI context `NAME`")
	fs.StringVar(&t.cluster, "cluster", defaultCluster, "`NAME` of the cluster")
	cookieFileFlag(fs, &t.cookie.File)
	t.loginFlags.bind(fs, "(default: made from the cookie)")
}

// reachMax is how long a command tries to reach a server or a node.
const reachMax = 10 * time.Second

// link is a connection to the NATS servers of a cluster.
type link struct {
	nc        *nats.Conn
	close     func()
	conn      *bus.Conn              // nil: connected by a context of the nats CLI
	authority *cred.CurrentAuthority // holds the cookie's authority; nil: another login was used
	keyed     bool                   // the server is external and knows the cookie's key
	cluster   bus.Cluster
	user      cred.User       // user for a login with the cookie
	apiPrefix string          // JetStream prefix; "" means the usual one
	local     []nodefile.File // nodes of the cluster on this machine
	refusal   refusal
}

// dial connects to the cluster. It takes the first of these: --server, --context, NATS_URL, the URL
// in the directory of --creds, a node on this machine. user is for a login with the cookie. The
// errors contain the exit code.
func (t *target) dial(ctx context.Context, user cred.User, warn io.Writer) (*link, error) {
	refusal := t.readLogin() // first, because the login may name the cluster
	cluster, err := bus.ParseCluster(t.cluster)
	if err != nil {
		return nil, usage("--cluster", "%w", err)
	}
	if refusal != nil {
		if t.who.Role != "" {
			t.reportRefusal(ctx, cluster, user)
		}
		return nil, refusal
	}
	return t.connect(ctx, cluster, user, warn)
}

// reportRefusal lets the servers log and count a command that the role does not allow. It publishes
// to a subject that no role may use.
func (t *target) reportRefusal(ctx context.Context, cluster bus.Cluster, user cred.User) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if l, err := t.connect(ctx, cluster, user, io.Discard); err == nil {
		defer l.close()
		_ = l.nc.Publish("refused."+node.Token(title(t.command)), nil)
		_ = l.nc.FlushWithContext(ctx)
	}
}

func (t *target) connect(ctx context.Context, cluster bus.Cluster, user cred.User, warn io.Writer) (_ *link, err error) {
	l := &link{cluster: cluster, user: user, apiPrefix: t.apiPrefix()}
	files, listErr := nodefile.List()
	l.local = slices.DeleteFunc(slices.Clone(files), func(f nodefile.File) bool { return f.Cluster != t.cluster })
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	server := t.server
	if server == "" && t.context == "" {
		server = cmp.Or(os.Getenv("NATS_URL"), t.credsURL)
	}
	switch {
	case server != "":
		err = t.dialServers(ctx, l, splitURLs(server), true, warn)
	case t.context != "":
		err = t.dialContext(l)
	case len(l.local) == 0:
		err = nobodyHere(t.cluster, files, listErr)
	default:
		var urls []string
		for _, f := range l.local {
			urls = append(urls, splitURLs(f.URL)...)
		}
		err = t.dialServers(ctx, l, urls, false, warn)
	}
	if err != nil {
		return nil, err
	}
	if t.byKey && doctor.AccountOf(ctx, l.nc).Name == cred.ExternalAccount(t.cluster, "") {
		l.close()
		return nil, &ExitError{
			Code: exitRefused, What: "connect", Err: fmt.Errorf("the key of %s is in the account of the nodes, where it has all rights", t.who.Name),
			Hint: "in the configuration of each NATS server, move its line into the users of " + cred.ExternalAccount(t.cluster, t.who.Role),
		}
	}
	if addr := bus.ClearText(l.nc); addr != "" {
		fmt.Fprintf(warn, "regent: warning: %s has no TLS: %s\nhint: %s\n", addr, bus.ClearTextRisk, bus.ClearTextHint)
	}
	return l, nil
}

func splitURLs(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
}

func nobodyHere(cluster string, others []nodefile.File, listErr error) error {
	e := &ExitError{
		Code: exitNoCluster, Err: fmt.Errorf("no cluster: no node of cluster %q runs on this machine as this user", cluster),
		Hint: "start a node with: regent node --sname NAME --config FILE; or name a server of the cluster with --server URL",
	}
	switch {
	case listErr != nil:
		e.Err = fmt.Errorf("no cluster: %w", listErr)
	case len(others) > 0:
		e.Hint = fmt.Sprintf("%s of cluster %q runs here: add --cluster %[2]s", others[0].Node, others[0].Cluster)
	}
	return e
}

// dialServers connects with the given login or, without one, with the cookie. named: the user named
// the server, so a missing cookie is no error.
func (t *target) dialServers(ctx context.Context, l *link, urls []string, named bool, warn io.Writer) error {
	given, err := t.loginFor(urls)
	if err != nil {
		return err
	}
	var c *bus.Conn
	if given.Shows() {
		c, err = t.dialWith(ctx, l, urls, given)
	} else {
		c, err = t.dialCookie(ctx, l, urls, given, named, warn)
	}
	if errors.Is(err, bus.ErrRefused) {
		return t.refusedError(err)
	}
	if err != nil {
		return dialError(err)
	}
	l.nc, l.close, l.conn = c.NATS(), c.Close, c
	return nil
}

const clientName = "regent client"

func (t *target) dialWith(ctx context.Context, l *link, urls []string, login cred.Access, more ...nats.Option) (*bus.Conn, error) {
	opts, err := login.Options()
	if err != nil {
		return nil, err
	}
	// Remove logins from the URLs: they are already in login, and the client would use two.
	plain := slices.Clone(urls)
	for i, addr := range plain {
		if u, err := url.Parse(addr); err == nil && u.User != nil {
			u.User = nil
			plain[i] = u.String()
		}
	}
	return bus.Dial(ctx, bus.Options{URLs: plain, Name: clientName, Login: append(opts, more...), Events: l.refusal.events()})
}

// dialCookie logs in with the cookie. Servers of nodes get a certificate and a token. External
// servers get the cookie's key. If an external server doesn't ask for a key, dialCookie connects
// without a login.
func (t *target) dialCookie(ctx context.Context, l *link, urls []string, given cred.Access, named bool, warn io.Writer) (*bus.Conn, error) {
	a, next, err := t.cookie.authorities(t.cluster)
	switch {
	case errors.Is(err, fs.ErrNotExist) && named:
		fmt.Fprintln(warn, "regent: warning: no cookie and no --creds: connecting without credentials")
		return t.dialWith(ctx, l, urls, given)
	case err != nil:
		return nil, err
	}
	if given == (cred.Access{}) {
		c, err := l.dialNodes(ctx, urls, a, next)
		if !externalServer(err) {
			return c, err
		}
	}
	c, refusal := t.dialWith(ctx, l, urls, given, a.NKeyOption(cred.Cluster))
	if next != nil && errors.Is(refusal, bus.ErrRefused) && !errors.Is(refusal, nats.ErrNkeysNotSupported) {
		c, refusal = t.dialWith(ctx, l, urls, given, next.NKeyOption(cred.Cluster)) // the server may know only the new key
	}
	if !errors.Is(refusal, bus.ErrRefused) {
		l.keyed = refusal == nil
		return c, refusal
	}
	if c, err = t.dialWith(ctx, l, urls, given); err != nil {
		return nil, err
	}
	fmt.Fprintln(warn, "regent: warning: the server gets no credentials: it does not ask for the cookie's key")
	return c, nil
}

// dialNodes logs in to servers of nodes. While next replaces the cookie, it tries both, and accepts
// servers with either.
func (l *link) dialNodes(ctx context.Context, urls []string, a, next *cred.Authority) (*bus.Conn, error) {
	ways := []*cred.Authority{a}
	if next != nil {
		ways = []*cred.Authority{a.Accepting(next), next.Accepting(a)}
	}
	authority := cred.NewCurrentAuthority(ways[0])
	login, err := authority.ConnOptions(l.user, clientName)
	if err != nil {
		return nil, failed("credentials", err)
	}
	var c *bus.Conn
	for _, way := range ways {
		authority.Set(way)
		if c, err = bus.Dial(ctx, bus.Options{URLs: urls, Name: clientName, Login: login, Events: l.refusal.events()}); !errors.Is(err, bus.ErrRefused) || externalServer(err) {
			break
		}
	}
	if err == nil {
		l.authority = authority
	}
	return c, err
}

// externalServer reports whether a connection has failed because the server is not a node's.
func externalServer(err error) bool {
	return errors.Is(err, nats.ErrSecureConnWanted) || cred.ForeignCertificate(err)
}

func dialError(err error) error {
	if e, ok := errors.AsType[*ExitError](err); ok {
		return e
	}
	if errors.Is(err, bus.ErrRefused) {
		return (&target{}).refusedError(err)
	}
	return &ExitError{Code: exitNoCluster, What: "connect", Err: err, Hint: "check that a node runs, or give --server URL"}
}

// dialContext connects like the nats CLI. Flags override the context.
func (t *target) dialContext(l *link) error {
	opts := []nats.Option{nats.Name(clientName), nats.Timeout(reachMax), nats.ClosedHandler(l.refusal.closed), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})}
	login := t.login()
	more, err := login.Options()
	if err != nil {
		return usage("", "%w", err)
	}
	if _, err := loadContext(t.context); err != nil {
		return usage("--context "+t.context, "%w", err)
	}
	path, err := contextPath(t.context)
	if err != nil {
		return usage("--context "+t.context, "%w", err)
	}
	nc, settings, err := natscontext.Connect(path, append(opts, more...)...)
	switch {
	case err != nil && bus.Refuses(err):
		return t.refusedError(err)
	case errors.Is(err, nats.ErrNoServers), errors.Is(err, nats.ErrTimeout), isNetError(err):
		return &ExitError{Code: exitNoCluster, What: "connect", Err: err, Hint: "check the URL of nats context " + t.context}
	case err != nil:
		return usage("--context "+t.context, "%w", err)
	}
	l.nc, l.close = nc, nc.Close
	if l.apiPrefix == "" {
		l.apiPrefix = apiPrefixOf(settings)
	}
	return nil
}

func isNetError(err error) bool {
	_, ok := errors.AsType[net.Error](err)
	return ok
}

// localNode returns the node on this machine. It is the default for commands without --on.
func (l *link) localNode(what string) (node.Name, error) {
	switch len(l.local) {
	case 1:
		return l.local[0].Node, nil
	case 0:
		e := usage(what, "no node of cluster %q runs on this machine as this user", l.cluster)
		e.Hint = "say which one is meant with --on NODE"
		return "", e
	}
	var names []string
	for _, f := range l.local {
		names = append(names, string(f.Node))
	}
	e := usage(what, "several nodes run on this machine: %s", strings.Join(names, ", "))
	e.Hint = "say which one is meant with --on NODE"
	return "", e
}

// refusedFor: a running command gives up after the servers have refused it for this long. A short
// refusal can happen while a server restarts with other credentials.
const refusedFor = 3 * time.Second

// refusal detects that the servers no longer accept the login of a running command.
type refusal struct {
	mu    sync.Mutex
	since time.Time
	end   context.CancelCauseFunc
}

// events returns the callbacks for a bus.Conn.
func (r *refusal) events() bus.Events {
	return bus.Events{
		Connected: func(string, string) {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.since = time.Time{}
		},
		Refused: func(err error) {
			r.mu.Lock()
			defer r.mu.Unlock()
			if r.since.IsZero() {
				r.since = time.Now()
			}
			if r.end != nil && time.Since(r.since) >= refusedFor {
				r.end(err)
			}
		},
	}
}

// closed is the callback for a connection by a context of the nats CLI. Such a connection gives up
// by itself.
func (r *refusal) closed(nc *nats.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil {
		r.end(fmt.Errorf("%w: %w", bus.ErrRefused, nc.LastError()))
	}
}

// ending returns a context that ends when the servers refuse the command.
func (r *refusal) ending(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, end := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.end = end
	return ctx, func() { end(nil) }
}

func (t *target) expired() bool { return !t.who.Expires.IsZero() && time.Now().After(t.who.Expires) }

// refusedError returns the error for a login that the servers refuse.
func (t *target) refusedError(err error) error {
	e := &ExitError{Code: exitRefused, What: "connect", Err: err}
	switch {
	case errors.Is(err, nats.ErrSecureConnWanted):
		e.Hint = "this server does not use TLS. Your login was not sent. Name a server with TLS: --server tls://HOST:4222"
		if t.credsURL != "" {
			e.Hint += "; the login was made for " + t.credsURL
		}
	case cred.ForeignCertificate(err) && (t.byKey || t.who.Role == ""):
		e.Hint = "name the CA of the server's certificate with --tlsca FILE, and use a host name that the certificate has"
	case t.expired():
		e.Err = fmt.Errorf("the login of %s expired at %s: %w", t.who.Name, t.who.Expires.UTC().Format(time.RFC3339), err)
		e.Hint = t.newLoginHint(t.who.Role)
	case t.byKey && errors.Is(err, nats.ErrAuthorization):
		e.Hint = fmt.Sprintf("the NATS servers don't have the key of %s. Add the line that \"regent cookie creds\" printed, then reload them. If the login was revoked, ask for a new one", t.who.Name)
	case t.byKey:
		e.Hint = "this server does not take the key of this login. Check --server"
	case t.who.Role != "":
		e.Hint = "the login was revoked or has expired, or it is of another cluster or an older cookie; " + t.newLoginHint(t.who.Role)
	case t.context != "":
		e.Hint = "check the credentials of nats context " + t.context
	default:
		e.Hint = "use this cluster's cookie (--cookie-file, REGENT_COOKIE_FILE) or credentials (--creds, --nkey, --context); compare with: regent cookie show"
	}
	return e
}
