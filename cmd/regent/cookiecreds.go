package main

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/synadia-io/orbit.go/natscontext"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
)

// credsCommand holds the flags and state of "regent cookie creds".
type credsCommand struct {
	target // how this command reaches the cluster

	dir, newContext string
	stanza          bool
	system, backup  bool
	app             policy.App
	role            access.Role
	name            string
	expires         days
}

func newCookieCreds() *cobra.Command {
	f := credsCommand{expires: days(90 * day)}
	cmd := &cobra.Command{
		Use:   "creds (--dir DIR | --context NAME | --stanza)",
		Short: "Make a login for somebody without the cookie, or for other NATS clients",
		Long: `Makes a login from the cookie. The login is a directory with the files url, creds, ca, cert and
key (mode 0600), or a context of the nats CLI. The file "url" has the servers from --server or
NATS_URL, or else all voters.

With --role and --name, the login is for a person or a program. The cluster must be running.
  viewer    sees status and history
  operator  also starts, stops and moves apps
  admin     also changes the configuration of the cluster
To use the login, add --creds DIR to a command. To end it, run: regent cookie revoke NAME

With --app, the login reaches only the NATS account of that app: its streams and buckets.

Without --role and --app, the login gives full control of the cluster, like the cookie, and
"cookie revoke" can't end it.

If the cluster uses an external NATS:
  - Add the output of --stanza to the configuration of each server. It contains no secret.
  - A login has the files "url" and "nkey". --tlsca adds "ca", and --role adds "login".
  - With --role, the command prints one more line to add to each server's configuration.`,
		Example: `  regent cookie creds --role operator --name alice --dir alice && regent status --creds alice
  regent cookie creds --role viewer --name bob --context regent && nats --context regent kv ls regent_default
  regent cookie creds --context regent-sys --system && nats --context regent-sys server ls
  regent cookie creds --context myapp --app myapp && nats --context myapp stream ls
  regent cookie creds --dir ./creds --server tls://a.example:4222
  regent cookie creds --stanza --cluster prod`,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.execute(cmd) },
	}
	f.command = cmd
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&f.dir, "dir", "", "write the files into `DIR` (default with --role: the value of --name)")
	fs.StringVar(&f.newContext, "context", "", "write a nats CLI context `NAME`, below $XDG_CONFIG_HOME/nats")
	fs.BoolVar(&f.stanza, "stanza", false, "print what an external server's configuration needs")
	fs.BoolVar(&f.system, "system", false, "make a login for the system account, which sees servers and connections")
	fs.StringVar((*string)(&f.app), "app", "", "make a login for the account of `APP`")
	fs.BoolVar(&f.backup, "backup", false, "with --app: let the login back up and restore streams; keep such a login as secret as the cookie")
	fs.StringVar((*string)(&f.role), "role", "", "make a login with this `ROLE`: viewer, operator or admin")
	fs.StringVar(&f.name, "name", "", "with --role: `NAME` of the person or program")
	fs.Var(&f.expires, "expires", "with --role: the login ends after `DUR`; 0: never")
	fs.StringVar(&f.server, "server", "", "NATS `URL` (default $NATS_URL, else the nodes on this machine)")
	fs.StringVar(&f.files.CA, "tlsca", "", "`FILE` with the CA of an external server's certificate")
	f.bindTransport(fs)
	fs.StringVar(&f.domain, "js-domain", "", "with --stanza: JetStream `DOMAIN` of the bucket")
	clusterFlag(fs, &f.cluster)
	cookieFileFlag(fs, &f.cookie.File)
	cmd.MarkFlagsOneRequired("dir", "context", "stanza", "role")
	markFlagsExclusive(cmd, "dir", "context", "stanza")
	markFlagsExclusive(cmd, "system", "app", "role")
	markFlagsExclusive(cmd, "stanza", "app", "role")
	markFlagsExclusive(cmd, "stanza", "name")
	return cmd
}

func (f *credsCommand) checkFlags(cmd *cobra.Command) error {
	_, badCluster := bus.ParseCluster(f.cluster)
	switch badName := access.CheckName(f.name); {
	case !f.stanza && cmp.Or(f.dir, f.newContext, f.name) == "":
		return usage("--name", "say who gets the login, for example --name alice")
	case (f.role == "") != (f.name == ""):
		return usage("cookie creds", "--role and --name go together: say who gets the login, and with which role")
	case f.role == "" && cmd.Flags().Changed("expires"):
		return usage("--expires", "only a login with --role and --name can expire")
	case f.backup && f.app == "":
		return usage("--backup", "name the app with --app")
	case badCluster != nil:
		return usage("--cluster", "%w", badCluster)
	case f.name != "" && badName != nil:
		return usage("--name", "%q: %w", f.name, badName)
	}
	return cmp.Or(checkFlag("--app", f.app, policy.ParseApp), checkFlag("--role", f.role, access.ParseRole))
}

func (f *credsCommand) execute(cmd *cobra.Command) error {
	if err := f.checkFlags(cmd); err != nil {
		return err
	}
	own := f.localNATS()
	own.Creds, own.NKey = "", "" // the new login comes from the cookie
	if f.loginFlags = f.withFile(own); !f.stanza {
		return f.write(cmd.Context())
	}
	a, _, err := f.cookie.authorities(f.cluster)
	if a != nil { // ignore an error in the next cookie if the current cookie is valid
		err = printf(cmd, "%s", a.Stanza(domainPrefix(f.domain), f.system))
	}
	return err
}

func (f *credsCommand) write(ctx context.Context) (err error) {
	contextFile, dir := "", cmp.Or(f.dir, f.name)
	if f.newContext != "" {
		if contextFile, dir, err = newContext(f.newContext); err != nil {
			return err
		}
	}
	if err := cred.CheckDir(dir, f.name); err != nil { // fail before the cluster stores the new login
		return err
	}
	servers, err := f.findServers(ctx)
	if err != nil {
		return err
	}
	if !servers.Embedded && f.app != "" {
		return usage("--app", "the accounts of %s are not made by regent: use the credentials that you made for the app", servers.Server)
	}
	f.server = servers.Server
	login, err := f.newLogin(servers.Cookie().Get())
	if err != nil {
		return err
	}
	if err := login.Save(dir, servers); err != nil {
		return err
	}
	if contextFile != "" {
		if err := f.saveContext(contextFile, dir); err != nil {
			return err
		}
	}
	err = printf(f.command, "wrote %s\n", cmp.Or(contextFile, dir))
	if err == nil && !servers.Embedded && f.role != "" {
		err = printf(f.command, "Put this line into the users of the account %s, in the configuration of each NATS server, and of no other account:\n  %s # %s\nThen run: nats-server --signal reload\n",
			cred.ExternalAccount(f.cluster, f.role), cred.ExternalUser(f.cluster, login.Key()), f.name)
	}
	return err
}

func (f *credsCommand) user() cred.User {
	if f.system {
		return cred.System
	}
	return cred.Cluster
}

func (f *credsCommand) newLogin(a *cred.Authority) (*cred.Login, error) {
	switch {
	case f.backup:
		return a.NewLogin(cred.Grant{Name: cred.AllRights, App: string(f.app)})
	case f.app != "":
		return a.NewLogin(cred.Grant{Name: "regent", App: string(f.app)})
	case f.role == "":
		return a.LoginOf(f.user())
	}
	now := time.Now().UTC()
	entry := access.Login{Name: f.name, Role: f.role, Issued: now.Truncate(time.Second), Cookie: a.Fingerprint()}
	if f.expires > 0 {
		entry.Expires = now.Add(time.Duration(f.expires)).Truncate(time.Second)
	}
	login, err := a.NewLogin(cred.Grant{Name: entry.Name, Role: entry.Role, Expires: entry.Expires})
	if err != nil {
		return nil, err
	}
	entry.Key = login.Key()
	// The cluster can revoke only the logins that are in its list.
	return login, f.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
		return c.Ask(ctx, doc.Node, service.Request{Verb: service.VerbLogin, Add: &entry}, new(service.LoginReply))
	})
}

// saveContext writes a context of the nats CLI that names the files in dir.
func (f *credsCommand) saveContext(path, dir string) error {
	a, err := cred.Access{Creds: dir}.WithDir()
	if err != nil {
		return err
	}
	s := natscontext.Settings{Description: madeByRegent + f.cluster, URL: a.Server, TLSFirst: f.files.TLSFirst}
	s.Creds, s.NKey, s.CA, s.Cert, s.Key = a.Creds, a.NKey, cmp.Or(f.files.CA, a.CA), a.Cert, a.Key
	switch {
	case f.system:
		s.Description += ", system account"
	case f.app != "":
		s.Description += ", app " + string(f.app)
	case f.role != "":
		s.Description += ", " + string(f.role) + " " + f.name
		s.JSDomain, s.InboxPrefix = cred.RoleDomain, cred.InspectionInbox(f.role, f.cluster)
	}
	return writeContext(path, s)
}

// findServers returns the servers for the new login, with the cookie that they accept.
func (f *credsCommand) findServers(ctx context.Context) (cred.Access, error) {
	if named := f.files.At(f.namedServer()).URLs(); len(named) > 0 {
		checked, err := f.files.At(named...).Checked() // removes passwords: somebody else gets these URLs
		if err != nil {
			return cred.Access{}, f.dialError(err)
		}
		a, _, err := f.tryCookie(ctx, checked.URLs())
		return a, err
	}
	_, urls, err := localNodes(target{cluster: f.cluster, cookie: f.cookie})
	if err != nil {
		return cred.Access{}, err
	}
	a, voters, err := f.tryCookie(ctx, urls)
	if len(voters) > 0 {
		urls = append(voters, f.storedVoters(ctx, a.At(voters...))...)
	}
	slices.Sort(urls)
	urls = slices.Compact(urls)
	if remote := slices.DeleteFunc(slices.Clone(urls), isLoopback); len(remote) > 0 {
		urls = remote // the login may be for another machine
	}
	return a.At(urls...), err
}

func isLoopback(addr string) bool {
	u, err := url.Parse(addr)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

const tryCookieMax = 3 * time.Second

// tryCookie logs in with the cookie. If a voter answers, it also returns the URLs that this voter announces.
func (f *credsCommand) tryCookie(ctx context.Context, urls []string) (a cred.Access, voters []string, err error) {
	cookie, next, err := f.cookie.authorities(f.cluster)
	if err != nil {
		return a, nil, err
	}
	dial, cancel := context.WithTimeout(ctx, tryCookieMax)
	defer cancel()
	conn, a, err := dialWithCookie(dial, f.files.At(urls...), f.user(), cookie, next, bus.Options{Name: clientName})
	switch {
	case errors.Is(err, bus.ErrUnreachable):
		warnf(f.command, "no server answers at %s: could not test the credentials", strings.Join(urls, ", "))
		return a, nil, nil
	case errors.Is(err, bus.ErrRefused) && !a.Embedded && !cred.ForeignCertificate(err):
		hint := "tell the server the cookie's key: regent cookie creds --stanza"
		if f.system {
			hint += " --system"
		}
		return a, nil, &remote.Error{Code: exitRefused, What: "connect", Err: err, Hint: hint}
	case err != nil:
		return a, nil, f.dialError(err)
	}
	defer conn.Close()
	if a.Embedded && len(urls) > 1 { // ask one server only: urls may include another cluster with the same name
		_, voters, err = f.tryCookie(ctx, []string{conn.NATS().ConnectedUrl()})
	} else if a.Embedded {
		voters = conn.NATS().Servers()
	}
	return a, voters, err
}

// storedVoters returns the URLs in the cluster's list of voters, or none without a quorum. A server itself
// announces only the voters to which it has a connection at this moment.
func (f *credsCommand) storedVoters(ctx context.Context, a cred.Access) (urls []string) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	if conn, err := bus.Dial(ctx, a.WithCookie(a.Cookie(), cred.Cluster), bus.Options{Name: clientName}); err == nil {
		defer conn.Close()
		store := kv.Assume(conn.NATS(), kv.Options{Cluster: f.cluster, Node: clientName, AttemptMax: kv.SlowLink})
		wasRead := remote.Await(ctx, func() bool { // the store may be changing its leader
			roster, _, err := store.ReadRoster(ctx)
			if err != nil {
				return false
			}
			for _, seat := range roster.Seats {
				urls = append(urls, "tls://"+seat.Client)
			}
			return true
		})
		if wasRead {
			return urls
		}
	}
	warnf(f.command, "the list of voters can't be read, so the login names only the voters that are up")
	return nil
}
