package cred

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
)

// Access says how to reach NATS and how to log in. Nodes, wardens and commands all connect with it.
// It contains secrets.
type Access struct {
	Server      string // URLs, separated by commas; a URL may have USER:PASSWORD@ or TOKEN@
	JetStream   string // prefix of the JetStream API, "$JS.D.API" for the domain D; empty: "$JS.API"
	InboxPrefix string // prefix of the subjects for replies; empty: "_INBOX"
	Proxy       string // URL of a SOCKS5 proxy; empty: none. Package bus uses it, Options does not

	// Set at most one kind of login, unless SeveralLogins is true.
	Creds          string // file with the token and the key of a user
	NKey           string // file with the seed of a user's key
	User, Password string
	Token          string
	SeveralLogins  bool // send a user or a token beside Creds or NKey, as a server with an auth callout may want

	CA        string // file with the CA of the servers' certificates; empty: the CAs of the system
	Cert, Key string // files with the client's certificate and its key
	TLSFirst  bool   // the servers expect the TLS handshake before their greeting

	Embedded  bool                       // the servers run inside the voters; regent sets this
	InProcess nats.InProcessConnProvider `json:"-"` // the embedded server of this process; regent sets this

	cookie *CurrentAuthority // nil: the cookie is not the login
	as     User
}

// Errors of Checked.
var (
	ErrAccess = errors.New("invalid credentials")
	ErrURL    = errors.New("invalid NATS address")
)

// URLs returns the servers, in the order in which a client tries them.
func (a Access) URLs() (urls []string) {
	for addr := range strings.SplitSeq(a.Server, ",") {
		if addr = strings.TrimSpace(addr); addr != "" {
			urls = append(urls, addr)
		}
	}
	return urls
}

// At returns a copy of the Access that connects to the given URLs.
func (a Access) At(urls ...string) Access {
	a.Server = strings.Join(urls, ",")
	return a
}

// HasLogin reports whether Creds, NKey, User or Token is set.
func (a Access) HasLogin() bool { return cmp.Or(a.Creds, a.NKey, a.User, a.Token) != "" }

// WithCookie returns an Access that logs in as u, with the current cookie. If the Access has another
// login already, WithCookie changes nothing.
func (a Access) WithCookie(c *CurrentAuthority, u User) Access {
	if !a.HasLogin() {
		a.cookie, a.as = c, u
	}
	return a
}

// Cookie returns the cookie used to log in, or nil.
func (a Access) Cookie() *CurrentAuthority { return a.cookie }

// Access returns an Access that logs in to the voters' embedded servers as the given user.
func (a *Authority) Access(u User) Access {
	return Access{Embedded: true}.WithCookie(NewCurrentAuthority(a), u)
}

// UsesCookieKey reports whether the Access logs in to an external NATS with a key derived from the
// cookie.
func (a Access) UsesCookieKey() bool { return a.cookie != nil && !a.Embedded }

// Checked returns a validated copy of the Access. It moves a login from the URLs into the login fields,
// because URLs are logged and written to files. Errors contain no secret.
func (a Access) Checked() (Access, error) {
	var login *url.Userinfo
	urls := a.URLs()
	for i, addr := range urls {
		if !strings.Contains(addr, "://") {
			addr = "nats://" + addr
		}
		u, err := url.Parse(addr)
		if err != nil || u.Hostname() == "" {
			return a, fmt.Errorf("%w in a server URL: expected nats://HOST:PORT", ErrURL)
		}
		if u.User != nil && login != nil && u.User.String() != login.String() {
			return a, fmt.Errorf("%w: two server URLs have different users, passwords or tokens", ErrAccess)
		}
		login, u.User = cmp.Or(u.User, login), nil
		urls[i] = u.String()
	}
	if a.Server != "" && len(urls) == 0 {
		return a, fmt.Errorf("%w: no server URL", ErrURL)
	}
	if u, err := url.Parse(a.Proxy); a.Proxy != "" && (err != nil || u.Scheme != "socks5" && u.Scheme != "socks5h") {
		return a, fmt.Errorf("%w of the proxy: expected socks5://HOST:PORT", ErrURL)
	}
	if password, ok := login.Password(); ok {
		a.User, a.Password = login.Username(), password
	} else if login != nil {
		a.Token = login.Username()
	}
	if err := a.checkLogin(); err != nil {
		return a, fmt.Errorf("%w: %w", ErrAccess, err)
	}
	return a.At(urls...), nil
}

func (a Access) checkLogin() error {
	logins := slices.DeleteFunc([]string{a.Creds, a.NKey, a.User, a.Token}, func(s string) bool { return s == "" })
	switch {
	case len(logins) > 1 && !a.SeveralLogins:
		return errors.New("give only one of these: a credentials file, an nkey, user and password, or a token")
	case (a.Cert == "") != (a.Key == ""):
		return errors.New("give both the certificate and its key, or neither")
	case a.Cert != "":
		if _, err := tls.LoadX509KeyPair(a.Cert, a.Key); err != nil {
			return fmt.Errorf("certificate %s with key %s: %w", a.Cert, a.Key, err)
		}
	}
	hasUserKey := func(text []byte) bool {
		_, err := nkeys.ParseDecoratedUserNKey(text) // this error may show a part of the key
		return err == nil
	}
	return cmp.Or(
		checkFile("credentials", a.Creds, "user key", hasUserKey),
		checkFile("nkey", a.NKey, "seed of a user", hasUserKey),
		checkFile("CA", a.CA, "certificate", x509.NewCertPool().AppendCertsFromPEM),
	)
}

func checkFile(name, path, content string, hasContent func([]byte) bool) error {
	if path == "" {
		return nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("%s file %s: %w", name, path, withoutPath(err))
	}
	if !hasContent(text) {
		return fmt.Errorf("%s file %s: no %s in it", name, path, content)
	}
	return nil
}

// Options returns the options of one nats.go connection with this name. Each handshake reads the
// files again, so renewed files work without a restart.
func (a Access) Options(name string) ([]nats.Option, error) {
	opts := []nats.Option{nats.Name(name)}
	if a.InProcess != nil {
		opts = append(opts, nats.InProcessServer(inProcess{a.InProcess}))
	}
	if a.Embedded && a.cookie != nil {
		return append(opts, a.cookie.login(a.as, name)...), nil
	}
	switch {
	case a.cookie != nil:
		opts = append(opts, nats.Nkey(a.CookieKey()))
	case a.Creds != "":
		opts = append(opts, nats.UserCredentials(a.Creds))
	case a.NKey != "":
		o, err := nats.NkeyOptionFromSeed(a.NKey)
		if err != nil {
			return nil, fmt.Errorf("%w: nkey file %s: %w", ErrAccess, a.NKey, err)
		}
		opts = append(opts, o)
	}
	if a.User != "" {
		opts = append(opts, nats.UserInfo(a.User, a.Password))
	}
	if a.Token != "" {
		opts = append(opts, nats.Token(a.Token))
	}
	if a.Embedded { // must be first: the other TLS options extend this one
		opts = append(opts, nats.Secure(&tls.Config{MinVersion: tls.VersionTLS13, ServerName: clusterName}))
	}
	if a.Cert != "" {
		opts = append(opts, nats.ClientCert(a.Cert, a.Key))
	}
	if a.CA != "" {
		opts = append(opts, nats.RootCAs(a.CA))
	}
	if a.TLSFirst {
		opts = append(opts, nats.TLSHandshakeFirst())
	}
	return opts, nil
}

// exported is the form in which Export encodes an Access.
type exported struct {
	Access
	Roots [][]byte // the root secrets of all accepted cookies; the cookie in use is first
}

// Export encodes the Access for the warden. The result is as secret as the cookie.
func (a Access) Export() []byte {
	for _, file := range []*string{&a.Creds, &a.NKey, &a.CA, &a.Cert, &a.Key} {
		if abs, err := filepath.Abs(*file); *file != "" && err == nil {
			*file = abs // the warden has another working directory
		}
	}
	e := exported{Access: a}
	if a.cookie != nil {
		for _, accepted := range a.cookie.Get().all() {
			e.Roots = append(e.Roots, accepted.keys().root)
		}
	}
	return must(json.Marshal(e))
}

// Import decodes a result of Export. If the login is the cookie, the Access logs in as the user Cluster.
func Import(text []byte, cluster string) (Access, error) {
	var e exported
	if err := json.Unmarshal(text, &e); err != nil || len(e.Roots) == 0 {
		return e.Access, err
	}
	a := newAuthority(e.Roots[0], cluster)
	for _, root := range e.Roots[1:] {
		a = a.Accepting(newAuthority(root, cluster))
	}
	return e.WithCookie(NewCurrentAuthority(a), Cluster), nil
}
