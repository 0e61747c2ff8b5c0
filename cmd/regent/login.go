package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"
	"github.com/synadia-io/orbit.go/natscontext"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
)

// loginFlags are the login for an external NATS. User, password and token come from the URL or from
// a context of the nats CLI.
type loginFlags struct {
	creds, nkey   string
	ca, cert, key string
	domain        string

	credsURL string // URL of the cluster, if --creds is a directory
	nodes    bool   // that directory is for the nodes' own servers
}

func (f *loginFlags) bind(fs *pflag.FlagSet, unless string) {
	fs.StringVar(&f.creds, "creds", "", "credentials `FILE`, or the directory that \"regent cookie creds --dir\" made "+unless)
	fs.StringVar(&f.nkey, "nkey", "", "`FILE` with the seed of a user's nkey")
	fs.StringVar(&f.ca, "tlsca", "", "`FILE` with the CA of the NATS servers' certificates")
	fs.StringVar(&f.cert, "tlscert", "", "`FILE` with the certificate to show them")
	fs.StringVar(&f.key, "tlskey", "", "`FILE` with its key")
	fs.StringVar(&f.domain, "js-domain", "", "JetStream `DOMAIN` on the NATS servers")
}

// readCredsDir replaces the directory in --creds by its files. If --creds names the file creds in
// such a directory, the whole directory is used. Other flags override its files.
func (f *loginFlags) readCredsDir() error {
	dir := f.creds
	info, err := os.Stat(dir)
	if err != nil {
		return nil // no --creds, or Check reports the error
	}
	if !info.IsDir() {
		if filepath.Base(dir) != cred.FileCreds {
			return nil
		}
		dir = filepath.Dir(dir)
	}
	servers, err := os.ReadFile(filepath.Join(dir, cred.FileURL))
	if err != nil && !info.IsDir() {
		return nil // not a directory of regent
	}
	if err != nil {
		return fmt.Errorf("%s has no credentials of \"regent cookie creds --dir\": %w", dir, err)
	}
	f.credsURL, f.creds = strings.TrimSpace(string(servers)), ""
	ownCA := f.ca == ""
	files := []struct {
		name string
		flag *string
	}{{cred.FileCreds, &f.creds}, {cred.FileCA, &f.ca}, {cred.FileCert, &f.cert}, {cred.FileKey, &f.key}, {cred.FileNKey, &f.nkey}}
	for _, file := range files {
		path := filepath.Join(dir, file.name)
		if _, err := os.Stat(path); err == nil && *file.flag == "" {
			*file.flag = path
		}
	}
	f.nodes = ownCA && f.creds != "" && f.ca != ""
	if !info.IsDir() || f.nkey != "" {
		return nil
	}
	needed := files[:1]
	if strings.Contains(f.credsURL, "tls://") {
		needed = files[:4]
	}
	for _, file := range needed {
		if *file.flag == "" {
			return fmt.Errorf("%s has no file %s. Copy the whole directory", dir, file.name)
		}
	}
	return nil
}

func (f *loginFlags) login() cred.Access {
	return cred.Access{Creds: f.creds, NKey: f.nkey, CA: f.ca, Cert: f.cert, Key: f.key, Nodes: f.nodes}
}

func (f *loginFlags) apiPrefix() string { return domainPrefix(f.domain) }

func domainPrefix(domain string) string {
	if domain == "" {
		return ""
	}
	return "$JS." + domain + ".API"
}

// readLogin reads and checks the login in the flags of a client command. Without one, the command
// logs in with the cookie.
func (t *target) readLogin() error {
	if err := t.readCredsDir(); err != nil {
		return usage("--creds", "%w", err)
	}
	if err := t.login().Check(); err != nil {
		return usage("", "%w", err)
	}
	return t.checkRole()
}

// loginFor returns the login from the flags and from the URLs of the servers.
func (t *target) loginFor(urls []string) (cred.Access, error) {
	l := t.login()
	for _, addr := range urls {
		if u, err := url.Parse(addr); err == nil {
			l = l.WithUserinfo(u.User)
		}
	}
	if err := l.Check(); err != nil {
		return l, usage("", "%w", err)
	}
	return l, nil
}

// leastRole is the lowest role that may use a command. Commands that are not in this list need the
// cookie, or don't need a running cluster. The servers enforce the roles. This list only gives
// better errors.
var leastRole = map[string]access.Role{
	"status": access.Viewer,
	"nodes":  access.Viewer,
	"apps":   access.Viewer,
	"why":    access.Viewer,
	"events": access.Viewer,
	"doctor": access.Viewer, // says what it could not check

	"start":    access.Operator,
	"stop":     access.Operator,
	"takeover": access.Operator,
	"permit":   access.Operator,

	"verify":         access.Admin,
	"config show":    access.Admin,
	"config apply":   access.Admin,
	"net allow":      access.Admin,
	"net connect":    access.Admin,
	"net disconnect": access.Admin,
}

// checkRole returns an error if the role of the login doesn't allow the command. It doesn't check
// whether the login has expired, because the clock of this machine may be wrong. The servers check
// that.
func (t *target) checkRole() error {
	login := t.login()
	if !login.Shows() && t.context != "" {
		if s, err := loadContext(t.context); err == nil {
			login = accessOf(s)
		}
	}
	who, key, ok := cred.ReadRole(login)
	if !ok {
		return nil
	}
	t.who, t.key, t.byKey = who, key, login.NKey != ""
	if t.domain == "" {
		t.domain = cred.RoleDomain
	}
	e := &ExitError{Code: exitRefused, What: title(t.command)}
	least, enough := leastRole[title(t.command)]
	if !t.command.Flags().Changed("cluster") {
		t.cluster = cmp.Or(who.Cluster, t.cluster)
	}
	switch {
	case who.Cluster != "" && who.Cluster != t.cluster:
		e.Err = fmt.Errorf("the login of %s is for another cluster: %s", who.Name, who.Cluster)
		e.Hint = "leave out --cluster, or " + t.newLoginHint(who.Role)
	case !enough:
		e.Err = errors.New("this command needs the cookie; no role may use it")
		e.Hint = "run it on a machine that has the cookie, without --creds and --context"
	case !who.Role.Includes(least):
		e.Err = fmt.Errorf("%s has the role %s; this command needs the role %s", who.Name, who.Role, least)
		e.Hint = t.newLoginHint(least)
	default:
		return nil
	}
	return e
}

func (t *target) newLoginHint(r access.Role) string {
	hint := fmt.Sprintf("ask somebody who has the cookie to run: regent cookie creds --role %s --name %s --dir %[2]s", r, t.who.Name)
	if t.cluster != defaultCluster {
		hint += " --cluster " + t.cluster
	}
	return hint
}

// setServer sets the external NATS of a node and the login for it. Flags override the context.
func (f *nodeFlags) setServer(o *NodeOptions) error {
	switch {
	case f.server != "" && f.context != "":
		return errors.New("--server and --context exclude each other")
	case f.context != "":
		if err := o.setContext(f.context); err != nil {
			return fmt.Errorf("--context %s: %w", f.context, err)
		}
	case f.server != "":
		o.Server = f.server
	case f.login != (loginFlags{}):
		return errors.New("--creds, --nkey, --tlsca, --tlscert, --tlskey and --js-domain are for an external NATS: say where with --server or --context")
	}
	l := f.login.login()
	if l.Shows() {
		o.Access.Creds, o.Access.NKey, o.Access.User, o.Access.Password, o.Access.Token = l.Creds, l.NKey, "", "", ""
	}
	if l.CA != "" {
		o.Access.CA = l.CA
	}
	if l.Cert != "" || l.Key != "" {
		o.Access.Cert, o.Access.Key = l.Cert, l.Key
	}
	o.JetStream = cmp.Or(f.login.apiPrefix(), o.JetStream)
	return o.Access.Check()
}

// setContext takes server and login from a context of the nats CLI. It refuses settings that a
// long-running node can't use.
func (o *NodeOptions) setContext(name string) error {
	s, err := loadContext(name)
	if err != nil {
		return err
	}
	if s.URL == "" {
		return errors.New("it has no URL")
	}
	for what, used := range map[string]bool{
		"socks_proxy": s.SocksProxy != "", "nsc": s.NSCLookup != "", "user_jwt": s.UserJwt != "", "windows_cert_store": s.WinCertStoreType != "",
	} {
		if used {
			return fmt.Errorf("%s in a context can't be used by a node: name the URL with --server and the file with --creds", what)
		}
	}
	o.Server, o.Access, o.JetStream, o.InboxPrefix = s.URL, accessOf(s), apiPrefixOf(s), s.InboxPrefix
	return nil
}

// accessOf returns the login of a context.
func accessOf(s natscontext.Settings) cred.Access {
	return cred.Access{
		Creds: s.Creds, NKey: s.NKey, User: s.User, Password: s.Password, Token: s.Token,
		CA: s.CA, Cert: s.Cert, Key: s.Key, TLSFirst: s.TLSFirst,
	}
}

func apiPrefixOf(s natscontext.Settings) string {
	if p := domainPrefix(s.JSDomain); p != "" {
		return p
	}
	return s.JSAPIPrefix
}

// CookieSource says where the cookie comes from. The first of these counts: Value, File,
// $REGENT_COOKIE, $REGENT_COOKIE_FILE, ~/.regent.cookie.
type CookieSource struct {
	Value    string // from -setcookie
	File     string // from --cookie-file
	Insecure bool   // accept a weak cookie
}

func cookieFileFlag(fs *pflag.FlagSet, file *string) {
	fs.StringVar(file, "cookie-file", "", "cookie `FILE` (default $REGENT_COOKIE_FILE, else ~/.regent.cookie)")
}

// path returns the path of the cookie file, or "" if the cookie is given as a value.
func (s CookieSource) path() (string, error) {
	switch {
	case s.Value != "":
		return "", nil
	case s.File != "":
		return s.File, nil
	case os.Getenv("REGENT_COOKIE") != "":
		return "", nil
	case os.Getenv("REGENT_COOKIE_FILE") != "":
		return os.Getenv("REGENT_COOKIE_FILE"), nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cookie file: %w", err)
	}
	return filepath.Join(home, ".regent.cookie"), nil
}

// Load reads the cookie. If the file is missing, Load makes it. All errors are usage errors.
func (s CookieSource) Load() (cred.Cookie, error) {
	path, err := s.path()
	if err != nil {
		return cred.Cookie{}, cookieError(err)
	}
	if path != "" {
		c, err := cred.LoadCookie(path, s.Insecure)
		return c, cookieError(err)
	}
	value := s.Value
	if value == "" {
		value = os.Getenv("REGENT_COOKIE")
	}
	c, err := cred.NewCookie(value, s.Insecure)
	if err != nil {
		return c, cookieError(fmt.Errorf("cookie: %w", err))
	}
	return c, nil
}

// LoadExisting is like Load but doesn't make a file: a client can't use a cookie that the cluster
// doesn't have. If the file is missing, the error wraps fs.ErrNotExist.
func (s CookieSource) LoadExisting() (cred.Cookie, error) {
	path, err := s.path()
	if err != nil {
		return cred.Cookie{}, cookieError(err)
	}
	if path != "" {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return cred.Cookie{}, &ExitError{
				Code: exitUsage, What: "cookie file " + path, Err: fs.ErrNotExist,
				Hint: "copy the cluster's cookie file there, or name it with --cookie-file",
			}
		}
	}
	return s.Load()
}

// nextSuffix is added to the name of the cookie file. That file has the cookie that will replace
// the current one.
const nextSuffix = ".next"

// nextFile returns the path of the next cookie, or "" if the current cookie is not in a file.
func (s CookieSource) nextFile() (string, error) {
	path, err := s.path()
	if err != nil || path == "" {
		return "", err
	}
	return path + nextSuffix, nil
}

// authority returns the authority of the cookie of a running cluster.
func (s CookieSource) authority(cluster string) (*cred.Authority, error) {
	s.Insecure = true // the nodes decide whether a cookie is too weak
	cookie, err := s.LoadExisting()
	if err != nil {
		return nil, err
	}
	a, err := cred.Derive(cookie, cluster)
	return a, cookieError(err)
}

// authorities returns the authority of the cookie and that of the next cookie. next is nil if there
// is no such cookie.
func (s CookieSource) authorities(cluster string) (a, next *cred.Authority, err error) {
	if a, err = s.authority(cluster); err != nil {
		return nil, nil, err
	}
	path, err := s.nextFile()
	if _, missing := os.Stat(path); err != nil || path == "" || missing != nil {
		return a, nil, err
	}
	next, err = CookieSource{File: path}.authority(cluster)
	return a, next, err
}

// readCookies reads the cookie of a node and, if there is one, the second cookie that it accepts. It
// hides them from child processes.
func (o *NodeOptions) readCookies() (err error) {
	if o.Cookie, err = o.cookieSource.Load(); err != nil {
		return err
	}
	own, also := o.cookieSource, CookieSource{File: o.alsoCookieFile, Insecure: o.cookieSource.Insecure}
	if own.File, err = own.path(); err != nil { // keep the path: the environment variables go away below
		return cookieError(err)
	}
	if also.File == "" {
		if also.File, err = o.cookieSource.nextFile(); err != nil {
			return cookieError(err)
		}
	}
	if also.File != "" {
		o.Also, err = also.LoadExisting()
		if missing := errors.Is(err, fs.ErrNotExist); err != nil && (!missing || o.alsoCookieFile != "") {
			return err
		}
	}
	o.Cookies = func() ([]cred.Cookie, error) { return cookiesIn(own, also) }
	for _, name := range []string{"REGENT_COOKIE", "REGENT_COOKIE_FILE"} {
		_ = os.Unsetenv(name) // fails only for invalid names
	}
	return nil
}

// cookiesIn returns the cookies that are in files now.
func cookiesIn(sources ...CookieSource) (all []cred.Cookie, err error) {
	for _, s := range sources {
		if s.File == "" {
			continue
		}
		c, err := s.LoadExisting()
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

// cookieError adds exit code and hint to an error about a cookie.
func cookieError(err error) error {
	if err == nil {
		return nil
	}
	e := &ExitError{Code: exitUsage, Err: err}
	switch {
	case errors.Is(err, cred.ErrCookieReadable):
		e.Hint = "run chmod 0400 on this file. Could somebody else read it? Then replace the cookie on all machines: regent cookie rotate"
	case errors.Is(err, cred.ErrCookieWeak):
		e.Hint = "for a new cluster, remove this cookie and run: regent cookie init. If a cluster uses it, start the nodes with --insecure-cookie, then replace it: regent cookie rotate"
	}
	return e
}
