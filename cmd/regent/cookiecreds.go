package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/nodefile"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
)

// credsFlags are the flags of "cookie creds".
type credsFlags struct {
	dir, context    string
	stanza          bool
	system, backup  bool
	app             string
	person          loginFor
	server, ca      string
	domain, cluster string
	cookie          CookieSource
}

func newCookieCreds() *cobra.Command {
	var f credsFlags
	cmd := &cobra.Command{
		Use:   "creds (--dir DIR | --context NAME | --stanza)",
		Short: "Make a login for somebody without the cookie, or for other NATS clients",
		Long: `Writes credentials made from the cookie: the files url, creds, ca, cert and key, mode
0600, into a directory, or a context of the nats CLI that names them.

With --role and --name they are for a person or a program without the cookie:
  viewer    sees status and history
  operator  also starts, stops and moves apps
  admin     also changes what the cluster consists of
Give the directory to them; they use it with --creds DIR. "regent cookie revoke NAME" ends
their login, "regent cookie logins" lists all.

Without --role and --app, the files give full control of the cluster, like the cookie, and
"cookie revoke" can't end them. To let somebody look, use --role viewer. With --system they are
for the system account: servers, connections, the meta leader.

The files name the servers of --server or NATS_URL, else all voters that are up. A login with
--role can only be made while the cluster runs. Other files are written anyway if no server
answers, with a warning. If a server refuses the cookie, the command fails.

Each app has a NATS account of its own. Nobody sees its streams, buckets and
messages from the cluster's account. With --app the files are for the account of
that app, and of no use anywhere else.

On an external NATS, --stanza prints the accounts that its servers need: one for the nodes, with
the public half of the cookie's key, and one for each role. They are no secret. With --system
there is a system account too. Does the configuration have a block "accounts" already? Then copy
the new accounts into that block, since a second block replaces the first.

On an external NATS, the command writes the files url and nkey, with --tlsca the file ca, and with
--role the file login. For a login with a role it prints the line that the servers need.`,
		Example: `  regent cookie creds --role operator --name alice --dir alice && regent status --creds alice
  regent cookie creds --context regent && nats --context regent kv ls regent_default
  regent cookie creds --context regent-sys --system && nats --context regent-sys server ls
  regent cookie creds --context myapp --app myapp && nats --context myapp stream ls
  regent cookie creds --dir ./creds --server tls://node1.example:4222
  regent cookie creds --stanza --cluster prod`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !f.person.given() && cmd.Flags().Changed("expires") {
				return usage("--expires", "only a login with --role and --name can expire")
			}
			if f.backup && f.app == "" {
				return usage("--backup", "name the app with --app")
			}
			if f.stanza {
				return f.printStanza(cmd.OutOrStdout())
			}
			path, user, err := f.write(cmd.Context(), cmd.ErrOrStderr())
			if err != nil {
				return failed("cookie creds", err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "wrote %s\n%s", path, user)
			return failed("cookie creds", err)
		},
	}
	f.bind(cmd)
	return cmd
}

func (f *credsFlags) bind(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&f.dir, "dir", "", "write the files into `DIR` (with --role by default: the name)")
	fs.StringVar(&f.context, "context", "", "write a nats CLI context `NAME`, below $XDG_CONFIG_HOME/nats")
	fs.BoolVar(&f.stanza, "stanza", false, "print what an external server's configuration needs")
	cmd.MarkFlagsMutuallyExclusive("dir", "context", "stanza")
	fs.BoolVar(&f.system, "system", false, "for the system account")
	fs.StringVar(&f.app, "app", "", "for the account of `APP`")
	fs.BoolVar(&f.backup, "backup", false, "with --app: may also back up and restore streams; keep these files as secret as the cookie")
	fs.StringVar(&f.person.role, "role", "", "for somebody who may do what `ROLE` may: viewer, operator or admin")
	fs.StringVar(&f.person.name, "name", "", "with --role: `NAME` of who gets the login")
	f.person.expires = expiresDefault
	fs.Var(&f.person.expires, "expires", "with --role: the login ends after `DUR`; 0: never")
	cmd.MarkFlagsMutuallyExclusive("system", "app", "role")
	cmd.MarkFlagsOneRequired("dir", "context", "stanza", "role")
	cmd.MarkFlagsMutuallyExclusive("stanza", "app", "role")
	cmd.MarkFlagsMutuallyExclusive("stanza", "name")
	fs.StringVar(&f.server, "server", "", "NATS `URL` (default $NATS_URL, else the nodes on this machine)")
	fs.StringVar(&f.ca, "tlsca", "", "`FILE` with the CA of an external server's certificate")
	fs.StringVar(&f.domain, "js-domain", "", "with --stanza: JetStream `DOMAIN` of the bucket")
	fs.StringVar(&f.cluster, "cluster", defaultCluster, "`NAME` of the cluster")
	cookieFileFlag(fs, &f.cookie.File)
}

func (f *credsFlags) printStanza(w io.Writer) error {
	if _, err := bus.ParseCluster(f.cluster); err != nil {
		return usage("--cluster", "%w", err)
	}
	a, err := f.cookie.authority(f.cluster)
	if err != nil {
		return failed("cookie creds", err)
	}
	_, err = io.WriteString(w, a.Stanza(domainPrefix(f.domain), f.system))
	return failed("cookie creds", err)
}

// write writes the credentials. It returns the path, and text for the user about the configuration
// of an external NATS.
func (f *credsFlags) write(ctx context.Context, warn io.Writer) (path, user string, err error) {
	if _, err := bus.ParseCluster(f.cluster); err != nil {
		return "", "", usage("--cluster", "%w", err)
	}
	if f.app != "" {
		if _, err := policy.ParseApp(f.app); err != nil {
			return "", "", usage("--app", "%w", err)
		}
	}
	if f.context == "" {
		f.dir = cmp.Or(f.dir, f.person.name)
	}
	if f.dir == "" && f.context == "" {
		return "", "", usage("--name", "say who gets the login, for example --name alice")
	}
	var file natsContext
	dir := f.dir
	if f.context != "" {
		if file, err = newNATSContext(f.context); err != nil {
			return "", "", err
		}
		dir = file.secrets
	}
	if err := cred.CheckDir(dir); err != nil { // check first: afterwards the cluster already has the new login
		return "", "", err
	}
	if owner := cred.OwnerOf(dir); owner != "" && owner != f.person.name {
		return "", "", fmt.Errorf("%s has the login of %s. Choose another --dir or --context, or remove that directory", dir, owner)
	}
	urls, err := f.urls()
	if err != nil {
		return "", "", err
	}
	authority, answered, withKey, err := f.authority(ctx, urls, warn)
	if err != nil {
		return "", "", err
	}
	if f.server == "" {
		if len(answered) > 0 { // this machine may also have nodes of another cluster with the same name
			urls = answered
		}
		urls = fromElsewhere(urls)
	}
	servers := strings.Join(urls, ",")
	if withKey && f.app != "" {
		return "", "", usage("--app", "the accounts of %s are not made by regent: use the credentials that you made for the app", servers)
	}
	login, err := f.login(ctx, authority, servers, warn)
	if err != nil {
		return "", "", err
	}
	var ca []byte
	if f.ca != "" {
		if ca, err = os.ReadFile(f.ca); err != nil {
			return "", "", err
		}
	}
	if withKey && login != nil {
		user = fmt.Sprintf("Put this line into the users of the account %s, in the configuration of each NATS server, and of no other account:\n  %s # %s\nThen run: nats-server --signal reload\n",
			cred.ExternalAccount(f.cluster, access.Role(f.person.role)), cred.ExternalUser(f.cluster, login.Key()), f.person.name)
	}
	write := func() error {
		switch {
		case withKey && login != nil:
			return login.WriteNKey(dir, servers, ca)
		case withKey:
			return authority.WriteNKey(dir, f.user(), servers, ca)
		case login != nil:
			return login.WriteAll(dir, servers)
		}
		return authority.WriteCreds(dir, f.user(), servers)
	}
	if f.context == "" {
		return f.dir, user, write()
	}
	if err := write(); err != nil {
		return "", "", err
	}
	return file.path, user, file.write(f.describe(), servers, withKey, f.person.given(), f.ca)
}

// login makes a login for an app or a role. It returns nil if the flags name neither.
func (f *credsFlags) login(ctx context.Context, a *cred.Authority, servers string, warn io.Writer) (*cred.Login, error) {
	if f.backup {
		return a.NewLogin(cred.Grant{Name: cred.AllRights, App: f.app})
	}
	if f.app != "" {
		return a.NewLogin(cred.Grant{Name: "regent", App: f.app})
	}
	if !f.person.given() {
		return nil, nil
	}
	now := time.Now()
	g, err := f.person.grant(now)
	if err != nil {
		return nil, err
	}
	l, err := a.NewLogin(g)
	if err != nil {
		return nil, err
	}
	t := target{server: servers, cluster: f.cluster, cookie: f.cookie, loginFlags: loginFlags{ca: f.ca, domain: f.domain}}
	add := access.Login{Name: g.Name, Role: g.Role, Key: l.Key(), Issued: now.UTC().Truncate(time.Second), Expires: g.Expires, Cookie: a.Fingerprint()}
	_, _, err = t.loginRequest(ctx, service.Request{Verb: service.VerbLogin, Add: &add}, warn) // only logins that the cluster knows can be revoked
	return l, err
}

func (f *credsFlags) user() cred.User {
	if f.system {
		return cred.System
	}
	return cred.Cluster
}

func (f *credsFlags) describe() string {
	switch {
	case f.system:
		return madeBy + f.cluster + ", system account"
	case f.app != "":
		return madeBy + f.cluster + ", app " + f.app
	case f.person.given():
		return madeBy + f.cluster + ", " + f.person.role + " " + f.person.name
	}
	return madeBy + f.cluster
}

func (f *credsFlags) urls() ([]string, error) {
	f.server = cmp.Or(f.server, os.Getenv("NATS_URL"))
	if urls := splitURLs(f.server); len(urls) > 0 {
		return urls, nil
	}
	files, err := nodefile.List()
	var urls []string
	for _, n := range files {
		if n.Cluster == f.cluster {
			urls = append(urls, splitURLs(n.URL)...)
		}
	}
	if len(urls) == 0 {
		return nil, nobodyHere(f.cluster, files, err)
	}
	return urls, nil
}

// checkMax limits the test of the credentials.
const checkMax = 3 * time.Second

// authority returns the authority that the servers accept. During a rotation this may be the next
// cookie's. servers are the server that answered and the others that it knows. withKey: the server
// is external and uses the cookie's key.
func (f *credsFlags) authority(ctx context.Context, urls []string, warn io.Writer) (a *cred.Authority, servers []string, withKey bool, err error) {
	a, next, err := f.cookie.authorities(f.cluster)
	if err != nil {
		return nil, nil, false, err
	}
	if f.ca != "" {
		return a, nil, true, f.tryKey(ctx, urls, a, warn)
	}
	dial, cancel := context.WithTimeout(ctx, checkMax)
	defer cancel()
	c, err := f.try(dial, urls, a)
	if next != nil && errors.Is(err, bus.ErrRefused) && !externalServer(err) { // the nodes use the next cookie already
		a = next
		c, err = f.try(dial, urls, a)
	}
	switch {
	case externalServer(err):
		return a, nil, true, f.tryKey(ctx, urls, a, warn)
	case errors.Is(err, bus.ErrUnreachable):
		untried(warn, urls)
		return a, nil, false, nil
	case err != nil:
		return nil, nil, false, dialError(err)
	}
	defer c.Close()
	if len(urls) > 1 { // ask one server for the others: urls may name those of another cluster
		return f.authority(ctx, []string{c.NATS().ConnectedUrl()}, warn)
	}
	return a, c.NATS().Servers(), false, nil
}

// try logs in to the servers of nodes.
func (f *credsFlags) try(ctx context.Context, urls []string, a *cred.Authority) (*bus.Conn, error) {
	login, err := a.ConnOptions(f.user(), clientName)
	if err != nil {
		return nil, err
	}
	return bus.Dial(ctx, bus.Options{URLs: urls, Name: clientName, Login: login})
}

// fromElsewhere removes addresses on the loopback of this machine, because other machines can't use
// them. If there are no others, they stay.
func fromElsewhere(known []string) []string {
	all := slices.Clone(known)
	slices.Sort(all)
	all = slices.Compact(all)
	local := func(s string) bool {
		u, err := url.Parse(s)
		return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
	}
	if remote := slices.DeleteFunc(slices.Clone(all), local); len(remote) > 0 {
		return remote
	}
	return all
}

func untried(warn io.Writer, urls []string) {
	fmt.Fprintf(warn, "regent: warning: no server answers at %s: could not test the credentials\n", strings.Join(urls, ", "))
}

// tryKey logs in to an external server with the cookie's key.
func (f *credsFlags) tryKey(ctx context.Context, urls []string, a *cred.Authority, warn io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, checkMax)
	defer cancel()
	opts, err := cred.Access{CA: f.ca}.Options()
	if err != nil {
		return err
	}
	c, err := bus.Dial(ctx, bus.Options{URLs: urls, Name: clientName, Login: append(opts, a.NKeyOption(f.user()))})
	switch {
	case err == nil:
		c.Close()
	case errors.Is(err, bus.ErrUnreachable):
		untried(warn, urls)
	case cred.ForeignCertificate(err):
		return dialError(err)
	default:
		return &ExitError{
			Code: exitRefused, What: "connect", Err: err,
			Hint: "tell the server the cookie's key: regent cookie creds --stanza" + map[bool]string{true: " --system"}[f.system],
		}
	}
	return nil
}
