package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/remote"
)

// loginFlags say how to reach NATS and how to log in. Nodes and commands have the same flags.
type loginFlags struct {
	server, context string
	domain          string
	files           cred.Access
}

// bind adds all flags except --server and --context, whose help differs between nodes and commands.
func (f *loginFlags) bind(fs *pflag.FlagSet, defaultLogin string) {
	fs.StringVar(&f.files.Creds, "creds", "", "credentials `FILE`, or the directory that \"regent cookie creds --dir\" made "+defaultLogin)
	fs.StringVar(&f.files.NKey, "nkey", "", "`FILE` with the seed of a user's nkey")
	fs.StringVar(&f.files.CA, "tlsca", "", "`FILE` with the CA of the NATS servers' certificates")
	fs.StringVar(&f.files.Cert, "tlscert", "", "`FILE` with the client certificate for the NATS servers")
	fs.StringVar(&f.files.Key, "tlskey", "", "`FILE` with the key of the client certificate")
	fs.StringVar(&f.domain, "js-domain", "", "JetStream `DOMAIN` on the NATS servers")
	f.bindTransport(fs)
}

// bindTransport adds the flags that "regent cookie creds" has too.
func (f *loginFlags) bindTransport(fs *pflag.FlagSet) {
	fs.BoolVar(&f.files.TLSFirst, "tlsfirst", false, "begin with the TLS handshake, for NATS servers with handshake_first")
	fs.StringVar(&f.files.InboxPrefix, "inbox-prefix", "", "`PREFIX` of the subjects for replies (default _INBOX)")
}

// settings returns the checked settings for every connection of a node, of "regent run" and of a command. As in the
// nats CLI, each flag replaces only its own setting of the context. The servers are the first of these: --server,
// those of the context, fallback, those in the directory of --creds.
func (f *loginFlags) settings(fallback string) (cred.Access, error) {
	a, err := f.files.WithDir()
	if err != nil {
		return a, fmt.Errorf("--creds: %w", err)
	}
	a.Server, a.JetStream = cmp.Or(fallback, a.Server), cmp.Or(domainPrefix(f.domain), a.JetStream)
	if f.context != "" {
		if a, err = withContext(a, f.context, a.HasLogin() || strings.Contains(f.server, "@")); err != nil {
			return a, fmt.Errorf("--context %s: %w", f.context, err)
		}
	}
	if strings.ContainsAny(a.InboxPrefix, "*> \t\r\n") || a.InboxPrefix != "" && slices.Contains(strings.Split(a.InboxPrefix, "."), "") {
		return a, fmt.Errorf("invalid inbox prefix %q: expected a subject without wildcards, such as _INBOX_regent", a.InboxPrefix)
	}
	return a.At(strings.Split(cmp.Or(f.server, a.Server), " ")...).Checked()
}

// readLogin sets the login of a command. If the login has a role, that role must allow the command.
func (t *target) readLogin() (err error) {
	fallback := os.Getenv("NATS_URL")
	if t.context != "" {
		fallback = cmp.Or(fallback, nats.DefaultURL)
	}
	t.login = cred.Access{}
	own := t.localNATS()
	flags := t.withFile(own)
	if t.login, err = flags.settings(fallback); errors.Is(err, cred.ErrURL) && t.context == "" {
		return t.dialError(err)
	} else if err != nil {
		return usage("", "%w", err)
	}
	if own.Server != "" {
		t.login.Server = "" // the command finds the node, and so its cookie and the server that answers
	}
	who, key, hasRole := cred.ReadRole(t.login)
	if !hasRole {
		return nil
	}
	t.who, t.key, t.isNKey = who, key, t.login.NKey != ""
	t.login.JetStream = domainPrefix(cmp.Or(t.domain, cred.RoleDomain))
	if !t.command.Flags().Changed("cluster") {
		t.cluster = cmp.Or(who.Cluster, t.cluster)
	}
	return t.checkRole()
}

// forNode returns the external NATS of a node. The result is zero if the flags name none.
func (f *loginFlags) forNode() (cred.Access, error) {
	if f.server == "" && f.context == "" && *f != (loginFlags{}) {
		return cred.Access{}, errors.New("--creds, --nkey, --tlsca, --tlscert, --tlskey, --tlsfirst, --inbox-prefix and --js-domain are for an external NATS: name it with --server, --context or the key nats")
	}
	a, err := f.settings("") // a node never guesses where its store is
	a.Embedded = false       // a node treats all servers that the flags name as external
	if err == nil && f.context != "" && a.Server == "" {
		err = fmt.Errorf("--context %s: the context has no URL. Add --server", f.context)
	}
	return a, err
}

func domainPrefix(domain string) string {
	if domain == "" {
		return ""
	}
	return "$JS." + domain + ".API"
}

// cookieSource says where the cookie comes from. The first source that is set wins: Value, File,
// $REGENT_COOKIE, $REGENT_COOKIE_FILE, serviceCookie, ~/.regent.cookie.
type cookieSource struct {
	Value    string // from -setcookie
	File     string // from --cookie-file
	Insecure bool   // accept a weak cookie
}

// serviceCookie is the cookie of packaging/regent.service. Root uses this file if it exists.
const serviceCookie = "/etc/regent/cookie"

func clusterFlag(fs *pflag.FlagSet, name *string) {
	fs.StringVar(name, "cluster", cmp.Or(os.Getenv("REGENT_CLUSTER"), defaultCluster), "`NAME` of the cluster; $REGENT_CLUSTER sets the default")
}

func cookieFileFlag(fs *pflag.FlagSet, file *string) {
	fs.StringVar(file, "cookie-file", "", "cookie `FILE` (default $REGENT_COOKIE_FILE, else for root "+serviceCookie+" if it exists, else ~/.regent.cookie)")
}

// path returns the path of the cookie file, or "" if the cookie is given as a value.
func (s cookieSource) path() (string, error) {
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
	if _, err := os.Stat(serviceCookie); err == nil && os.Getuid() == 0 {
		return serviceCookie, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("cookie file: %w", err)
	}
	return filepath.Join(home, ".regent.cookie"), nil
}

// missingFile returns the path of the cookie file if Load would make it, and else "".
func (s cookieSource) missingFile() string {
	path, _ := s.path() // Load reports the error
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return path
	}
	return ""
}

// Load reads the cookie. If the file is missing, Load makes it.
func (s cookieSource) Load() (cred.Cookie, error) {
	c, err := s.read(cred.LoadCookie)
	return c, cookieError(err)
}

// LoadExisting reads the cookie. If the file is missing, the error wraps os.ErrNotExist.
func (s cookieSource) LoadExisting() (cred.Cookie, error) {
	c, err := s.read(cred.ReadCookie)
	if errors.Is(err, os.ErrNotExist) {
		path, _ := s.path()
		const hint = "copy the cluster's cookie file there, or name it with --cookie-file"
		return c, usage("cookie file "+path, "%w", os.ErrNotExist).WithHint(hint)
	}
	return c, cookieError(err)
}

func (s cookieSource) read(readFile func(path string, insecure bool) (cred.Cookie, error)) (cred.Cookie, error) {
	switch path, err := s.path(); {
	case err != nil:
		return cred.Cookie{}, err
	case path != "":
		return readFile(path, s.Insecure)
	}
	c, err := cred.NewCookie(cmp.Or(s.Value, os.Getenv("REGENT_COOKIE")), s.Insecure)
	if err != nil {
		err = fmt.Errorf("cookie: %w", err)
	}
	return c, err
}

// nextSuffix is added to the cookie file's name to find the new cookie during a rotation.
const nextSuffix = ".next"

// cookieIfPresent returns the zero Cookie if the file is missing or path is "".
func cookieIfPresent(path string, insecure bool) (cred.Cookie, error) {
	c, err := cred.ReadCookie(path, insecure)
	if errors.Is(err, os.ErrNotExist) {
		return c, nil
	}
	return c, cookieError(err)
}

// authorities derives the keys of the cookie and of the next cookie, for a command. The second
// result is nil if there is no next cookie.
func (s cookieSource) authorities(cluster string) (a, next *cred.Authority, err error) {
	s.Insecure = true // the nodes decide whether a cookie is too weak
	cookie, err := s.LoadExisting()
	if err != nil {
		return nil, nil, err
	}
	a, err = cred.Derive(cookie, cluster)
	path, _ := s.path()
	if err != nil || path == "" {
		return a, nil, cookieError(err)
	}
	if cookie, err = cookieIfPresent(path+nextSuffix, true); !cookie.IsZero() {
		next, err = cred.Derive(cookie, cluster)
	}
	return a, next, err
}

// forNode sets the cookies of a node, and hides them from child processes. alsoFile names a second cookie
// to accept; if it is "", the .next file is used, if present.
func (s cookieSource) forNode(o *manager.Options, alsoFile string) error {
	if err := s.readForNode(o, alsoFile); err != nil {
		return err
	}
	return errors.Join(os.Unsetenv("REGENT_COOKIE"), os.Unsetenv("REGENT_COOKIE_FILE"))
}

func (s cookieSource) readForNode(o *manager.Options, alsoFile string) (err error) {
	if o.Cookie, err = s.Load(); err != nil {
		return err
	}
	path, _ := s.path() // Load has reported the error
	if alsoFile != "" {
		o.Also, err = cookieSource{File: alsoFile, Insecure: s.Insecure}.LoadExisting()
	} else if path != "" {
		alsoFile = path + nextSuffix
		o.Also, err = cookieIfPresent(alsoFile, s.Insecure)
	}
	o.Cookies = func() ([]cred.Cookie, error) {
		own, ownErr := cookieIfPresent(path, s.Insecure)
		also, alsoErr := cookieIfPresent(alsoFile, s.Insecure)
		return slices.DeleteFunc([]cred.Cookie{own, also}, cred.Cookie.IsZero), cmp.Or(ownErr, alsoErr)
	}
	return err
}

func cookieError(err error) error {
	if err == nil {
		return nil
	}
	e := &remote.Error{Code: exitUsage, Err: err}
	switch {
	case errors.Is(err, cred.ErrCookieReadable):
		e.Hint = "run chmod 0400 on this file. If it is a mounted secret, mount it with mode 0400, or with 0440 and a group that only this user has. " +
			"Could somebody else read it? Then replace the cookie on all machines: regent cookie rotate"
	case errors.Is(err, cred.ErrCookieWeak):
		e.Hint = "for a new cluster, remove this cookie and run: regent cookie init. If a cluster uses it, start the nodes with --insecure-cookie, then replace it: regent cookie rotate"
	}
	return e
}
