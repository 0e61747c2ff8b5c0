package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/internal/virtualtime"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	clientName   = remote.ClientName
	reachMax     = remote.ReachMax
	retryPause   = remote.RetryPause
	refusalGrace = 3 * time.Second // how long a running command tolerates a refused login: a server may be restarting with other credentials
)

// target has the flags that say which cluster a command controls, and with which login.
type target struct {
	command *cobra.Command
	loginFlags
	cluster string
	cookie  cookieSource
	timeout time.Duration // for the whole command; 0: no limit
	quiet   bool          // print no warnings about the connection
	needs   access.Role   // if set, the command needs this role with these arguments, and not the one in leastRole

	// readLogin sets these fields.
	login  cred.Access
	who    cred.Grant // zero: the login has no role
	key    string     // public key of a login with a role
	isNKey bool       // the login with a role is an nkey, for an external NATS
}

func (t *target) bind(cmd *cobra.Command) {
	cmd.PersistentPreRun = t.startWaiter
	cmd.Flags().DurationVar(&t.timeout, "timeout", 0, "give up after `DUR` (default: wait as long as it takes)")
	t.bindLogin(cmd)
}

func (t *target) bindLogin(cmd *cobra.Command) {
	t.command = cmd
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&t.server, "server", "", "`URL` of a NATS server of the cluster (default $NATS_URL, else a node on this machine)")
	fs.StringVar(&t.context, "context", "", "take the server and the login from the nats CLI context `NAME`")
	clusterFlag(fs, &t.cluster)
	cookieFileFlag(fs, &t.cookie.File)
	t.loginFlags.bind(fs, "(default: made from the cookie)")
}

var errTimeout = remote.ErrTimeout

// A command that logs in with the cookie connects as one of these NATS users.
const (
	forRequests   = cred.Holder  // the NATS servers tell the nodes where each request comes from
	forFullAccess = cred.Cluster // may also write the store and send messages to processes
)

// run connects to the cluster, calls do(), and disconnects.
func (t *target) run(user cred.User, do func(context.Context, *client) error) error {
	ctx, cancel := t.withTimeout()
	defer cancel()
	c, err := t.dial(ctx, user)
	if err != nil {
		return err
	}
	defer c.close()
	began := time.Now()
	err = do(ctx, c)
	c.addLastLines(err, began)
	return err
}

// withTimeout returns the context of the command, limited by --timeout.
func (t *target) withTimeout() (context.Context, context.CancelFunc) {
	if t.timeout <= 0 {
		return context.WithCancel(t.command.Context())
	}
	return context.WithTimeoutCause(t.command.Context(), t.timeout, fmt.Errorf("%w (%v)", errTimeout, t.timeout))
}

func (t *target) warn(text, hint string) {
	if !t.quiet {
		printError(t.command.ErrOrStderr(), "warning: "+text, hint)
	}
}

// client is a command's connection to the NATS servers of a cluster.
type client struct {
	*target
	*remote.Command
	nc            *nats.Conn
	close         func()
	authority     *cred.CurrentAuthority // set only if the command has logged in to a voter with the cookie
	cookieKeys    *cred.Authority        // set if the command has the cookie, also with an external NATS
	usesCookieKey bool                   // the cookie's key is the login at an external NATS

	onRefused     atomic.Pointer[context.CancelCauseFunc]
	onEachRefusal atomic.Pointer[func(err error, since time.Time)] // is called at once; onRefused only after refusalGrace
}

// warnOfServer is silent if the command only follows a node on this machine. "regent init" and that node's log have said it.
func (c *client) warnOfServer(text, hint string) {
	isNamed := c.server != "" || c.context != "" || os.Getenv("NATS_URL") != ""
	if isNamed || len(c.Local) == 0 {
		c.warn(text, hint)
	}
}

// cancelOnLoginRefusal returns a context that ends when the servers no longer accept the login. The caller must defer
// end(), which then puts the refusal into *result.
func (c *client) cancelOnLoginRefusal(ctx context.Context, result *error) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	c.onRefused.Store(&cancel)
	return ctx, func() {
		if cancel(nil); errors.Is(context.Cause(ctx), bus.ErrRefused) {
			*result = c.refusedError(context.Cause(ctx))
		}
	}
}

func (c *client) refused(err error, since time.Time) {
	if f := c.onEachRefusal.Load(); f != nil {
		(*f)(err, since)
	}
	if cancel := c.onRefused.Load(); cancel != nil && time.Since(since) >= refusalGrace {
		(*cancel)(err)
	}
}

// dial connects to the cluster. The NATS user matters only if the cookie is the login.
func (t *target) dial(ctx context.Context, user cred.User) (*client, error) {
	refusal := t.readLogin() // first, because the login may name the cluster
	t.login.InProcess = virtualtime.LinkOf(ctx)
	if _, err := bus.ParseCluster(t.cluster); err != nil {
		return nil, usage("--cluster", "%w", err)
	}
	if refusal == nil {
		return t.connect(ctx, user)
	}
	if t.who.Role != "" {
		t.reportRefusal(ctx)
	}
	return nil, refusal
}

// derivedKeys is the result of cookieSource.authorities. With a weak cookie that takes seconds on a slow
// machine. So a command derives the keys once, and before its time to reach a server begins.
type derivedKeys struct {
	cookie, next *cred.Authority
	err          error
}

// connect uses the servers of readLogin, or else the nodes on this machine.
func (t *target) connect(ctx context.Context, user cred.User) (*client, error) {
	local, localURLs, err := t.findNodes()
	var keys derivedKeys
	if !t.login.HasLogin() {
		keys.cookie, keys.next, keys.err = t.cookie.authorities(t.cluster)
	}
	c := &client{target: t}
	c.Command = &remote.Command{
		Client: remote.Client{APIPrefix: t.login.JetStream, Local: local, User: userName()},
		Name:   title(t.command), Progress: progress{t.command}, LoginError: c.expiredError,
	}
	defer waitsFor(ctx, remote.Wait{Text: t.connectingText(local)})()
	began := time.Now()
	if t.login.Proxy == "" && anyResolves(ctx, cmp.Or(t.login.Server, strings.Join(localURLs, ","))) {
		began = time.Now() // a slow DNS must not use up the time
	}
	ctx, cancel := context.WithDeadline(ctx, began.Add(reachMax))
	defer cancel()
	switch {
	case t.login.Server != "":
		err = c.dialServers(ctx, t.login, keys, user)
	case err == nil:
		err = c.dialLocal(ctx, localURLs, keys, user)
	}
	if err != nil {
		return nil, err
	}
	if t.isNKey && doctor.AccountOf(ctx, c.nc).Name == cred.ExternalAccount(t.cluster, "") {
		c.close()
		return nil, &remote.Error{
			Code: exitRefused, What: "connect", Err: fmt.Errorf("the key of %s is in the account of the nodes, where it has all rights", t.who.Name),
			Hint: "in the configuration of each NATS server, move the line with this key into the users of " + cred.ExternalAccount(t.cluster, t.who.Role),
		}
	}
	if addr := bus.ClearText(c.nc); addr != "" {
		c.warnOfServer(addr+" has no TLS: "+bus.ClearTextRisk, bus.ClearTextHint)
	}
	c.Service = service.Client{Conn: c.nc, Cluster: bus.Cluster(t.cluster), Key: t.key, Recent: service.NewRecent()}
	if c.authority != nil && user == cred.Holder {
		c.Service.Key = c.authority.Get().PublicKey(user)
		c.APIPrefix = domainPrefix(cred.RoleDomain)
	}
	waiterOf(ctx).connected(c)
	return c, nil
}

// connectingText completes "waiting for" while the command connects.
func (t *target) connectingText(local []node.Name) string {
	to := status.Join(local, " or ") + " on this machine. The node may be frozen or still starting"
	if t.login.Server != "" {
		to = t.login.Server + ". Check the address, and that a node runs there"
	}
	return "a connection to " + to + ". To use another node, add --server URL"
}

// namedServer returns the URLs that the user has named, separated by commas. They may contain logins. Those of
// --context and --creds are known only after readLogin.
func (t *target) namedServer() string {
	if t.context != "" {
		return t.login.Server
	}
	return strings.ReplaceAll(cmp.Or(t.server, os.Getenv("NATS_URL"), t.login.Server), " ", ",")
}

// anyResolves waits until the host of one URL has an address, or the resolver has given up on all.
func anyResolves(ctx context.Context, urls string) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*reachMax)
	defer cancel()
	var found atomic.Bool
	async.Each(strings.Split(urls, ","), func(_ int, text string) {
		if u, err := url.Parse(text); err == nil {
			if _, err := resolve.Host(ctx, u.Hostname()); err == nil {
				found.Store(true)
				cancel()
			}
		}
	})
	return found.Load()
}

// absolutePath returns the path of the cookie file, or "". Its directory has no symbolic links.
func (s cookieSource) absolutePath() string {
	path, _ := s.path()
	if path == "" {
		return ""
	}
	path, _ = filepath.Abs(path)
	dir, _ := filepath.EvalSymlinks(filepath.Dir(path))
	return filepath.Join(cmp.Or(dir, filepath.Dir(path)), filepath.Base(path))
}

// localNodes is like findNodes, but leaves the caller's target as it is.
func localNodes(t target) ([]node.Name, []string, error) { return t.findNodes() }

// findNodes returns the nodes of the cluster that run on this machine, or an error if there are none. A command
// that names no server and has no cookie takes the cookie file of such a node. It skips a node whose file it can't see.
func (t *target) findNodes() (local []node.Name, urls []string, err error) {
	cluster, named := t.cluster, t.namedServer() != "" || t.context != ""
	all, err := nodefile.List()
	if !named {
		all, err = nodefile.Find(cluster, t.cookie.absolutePath())
	}
	_, noHome := t.cookie.path()
	borrows := !named && t.cookie.File+os.Getenv("REGENT_COOKIE_FILE") == "" && (noHome != nil || t.cookie.missingFile() != "")
	hint := "start a node with: regent node --sname NAME --config FILE; or name a server of the cluster with --server URL"
	for _, f := range slices.Backward(all) { // the first node decides the hint and the cookie
		if f.Cluster != cluster {
			hint = fmt.Sprintf("%s of cluster %q runs here: add --cluster %[2]s", f.Node, f.Cluster)
		} else if _, unseen := os.Stat(f.Cookie); borrows && f.Cookie != "" && unseen != nil && !t.login.HasLogin() {
			hint = fmt.Sprintf("%s may run in a container: its cookie %s is not here. To use that node, add --cookie-file with a copy", f.Node, f.Cookie)
		} else if local, urls = slices.Insert(local, 0, f.Node), slices.Insert(urls, 0, f.URL); borrows {
			t.cookie.File = cmp.Or(f.Cookie, t.cookie.File)
		}
	}
	switch {
	case len(local) > 0:
		return local, urls, nil
	case len(all) > 0:
	case nodefile.ServiceRuns() && os.Getuid() != 0:
		hint = "systemd runs a node as root. Run the command with sudo, or use a login: --creds DIR"
	case nodefile.ServiceRuns() && errors.Is(err, nodefile.ErrUnsafe): // root must not follow a file that another user can write
		hint = "if systemd runs the node as another user, begin the command with: sudo -u $(stat -c %U /run/regent)"
	case nodefile.ServiceRuns():
		hint = "systemd runs a node, but the node is not connected yet. Run: systemctl status regent"
	default:
		hint = cmp.Or(startHint(), hint)
	}
	err = cmp.Or(err, fmt.Errorf("no node of cluster %q runs on this machine as this user", cluster))
	return nil, nil, &remote.Error{Code: exitNoCluster, Err: fmt.Errorf("no cluster: %w", err), Hint: hint}
}

// dialLocal connects to the servers that the nodes on this machine use. A node that is not a voter turns to another
// server when its own dies. The command then begins again with that server.
func (c *client) dialLocal(ctx context.Context, urls []string, keys derivedKeys, user cred.User) error {
	attempt, cancel := context.WithCancel(ctx)
	changed, finder := make(chan []string, 1), *c.target
	go func() {
		for bus.Sleep(attempt, 100*time.Millisecond) {
			if _, now, err := localNodes(finder); err == nil && !slices.Equal(now, urls) {
				changed <- now
				cancel()
				return
			}
		}
	}()
	err := c.dialServers(attempt, c.login.At(urls...), keys, user)
	cancel()
	if err != nil && len(changed) > 0 {
		return c.dialLocal(ctx, <-changed, keys, user)
	}
	return err
}

// dialServers connects with the given login. If no login is set, it tries the cookie, and then connects
// anonymously.
func (c *client) dialServers(ctx context.Context, a cred.Access, keys derivedKeys, user cred.User) error {
	o := bus.Options{Name: clientName, OnRefused: c.refused}
	if a.HasLogin() {
		return c.dialError(c.use(bus.Dial(ctx, a, o)))
	}
	cookie, next, err := keys.cookie, keys.next, keys.err
	switch {
	case errors.Is(err, os.ErrNotExist) && c.login.Server != "":
		if err = c.use(bus.Dial(ctx, a, o)); err != nil { // a stock server needs none
			c.warn("no cookie and no --creds: connecting without credentials", "")
		}
		return c.dialError(err)
	case err != nil && c.context != "" && c.use(bus.Dial(ctx, a, o)) == nil: // the server of a context may need no login
		return nil
	case err != nil:
		return err
	case next != nil: // during a rotation the servers may have either cookie
		cookie, next = cookie.Accepting(next), next.Accepting(cookie)
	}
	conn, tried, err := dialWithCookie(ctx, a, user, cookie, next, o)
	c.cookieKeys = tried.Cookie().Get()
	switch {
	case tried.Embedded:
		c.authority = tried.Cookie()
	case errors.Is(err, bus.ErrRefused):
		if conn, err = bus.Dial(ctx, a, o); err == nil {
			c.warnOfServer("the server gets no credentials: it does not ask for the cookie's key", "")
		}
	default:
		c.usesCookieKey = true
	}
	return c.dialError(c.use(conn, err))
}

func (c *client) use(conn *bus.Conn, err error) error {
	if err == nil {
		c.Conn, c.nc, c.close = conn, conn.NATS(), conn.Close
	}
	return err
}

// dialWithCookie finds out whether the servers are built in or external, and which cookie they
// accept. The next cookie may be nil. The second result is the login of the last attempt.
func dialWithCookie(ctx context.Context, a cred.Access, user cred.User, cookie, next *cred.Authority, o bus.Options) (*bus.Conn, cred.Access, error) {
	// The voters' servers need no TLS files, greet before the TLS handshake, and have no websockets.
	a.Embedded = a.CA == "" && a.Cert == "" && !a.TLSFirst && !strings.Contains(a.Server, "ws://") && !strings.Contains(a.Server, "wss://")
	for inbox := a.InboxPrefix; ; {
		if a.InboxPrefix = inbox; a.Embedded {
			a.InboxPrefix = "" // the cookie's users have only the usual one there
		}
		if !a.Embedded && user == cred.Holder {
			user = cred.Cluster // external servers know only this user
		}
		a = a.WithCookie(cred.NewCurrentAuthority(cookie), user)
		conn, err := bus.Dial(ctx, a, o)
		switch {
		case a.Embedded && (errors.Is(err, nats.ErrSecureConnWanted) || cred.ForeignCertificate(err)):
			a.Embedded = false
		case next != nil && errors.Is(err, bus.ErrRefused):
			cookie, next = next, nil
		default:
			return conn, a, err
		}
	}
}

func (t *target) dialError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, cred.ErrAccess):
		return usage("", "%w", err)
	case errors.Is(err, bus.ErrRefused):
		return t.refusedError(err)
	case bus.NoGreeting(err) && t.login.Server != "" && !t.login.Embedded && !t.login.TLSFirst:
		return &remote.Error{Code: exitNoCluster, What: "connect", Err: err, Hint: "check the address, and that the server is not frozen; " + bus.TLSFirstHint}
	case t.server == "" && t.context != "":
		return &remote.Error{Code: exitNoCluster, What: "connect", Err: err, Hint: "check the URL of nats context " + t.context}
	}
	return &remote.Error{Code: exitNoCluster, What: "connect", Err: err, Hint: "check that a node runs, or give --server URL"}
}
