package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/synadia-io/orbit.go/natscontext"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/lazy"
)

// contextPath returns the file in which the nats CLI keeps the context with this name.
func contextPath(name string) (string, error) {
	if strings.Contains(name, "..") || strings.ContainsAny(name, `/\`) {
		return "", fmt.Errorf("invalid name %q", name)
	}
	config := os.Getenv("XDG_CONFIG_HOME")
	if config == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("directory of nats contexts: %w", err)
		}
		config = filepath.Join(home, ".config")
	}
	return filepath.Abs(filepath.Join(config, "nats", "context", name+".json"))
}

// loadContext reads a context like the nats CLI does. The name may be an absolute path, or that of a .json file.
func loadContext(name string) (s natscontext.Settings, path string, err error) {
	path = name
	if _, noFile := os.Stat(path); !filepath.IsAbs(path) && (noFile != nil || filepath.Ext(path) != ".json") {
		if path, err = contextPath(name); err != nil {
			return s, "", err
		}
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, "", fmt.Errorf("%w: there is no %s", errNoContext, path)
	}
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err != nil {
		return s, "", fmt.Errorf("%s: %w", path, err)
	}
	s.Creds = os.ExpandEnv(s.Creds)
	home, noHome := os.UserHomeDir()
	for _, file := range []*string{&s.Creds, &s.NKey, &s.CA, &s.Cert, &s.Key} {
		*file = strings.TrimPrefix(*file, "file://")
		if rest, ok := strings.CutPrefix(*file, "~/"); ok {
			*file, err = filepath.Join(home, rest), noHome
		}
	}
	return s, path, err
}

// secretElsewhere matches the references that only the nats CLI can resolve.
var secretElsewhere = lazy.Compile(`^((nsc|op|env|file)://|data:)`)

// withContext fills in the settings that no flag has set. It takes the context's login unless hasLogin is true.
func withContext(a cred.Access, name string, hasLogin bool) (cred.Access, error) {
	s, _, err := loadContext(name)
	if err != nil {
		return a, err
	}
	a.Server, a.Proxy, a.SeveralLogins = cmp.Or(s.URL, a.Server), s.SocksProxy, true
	a.InboxPrefix, a.TLSFirst = cmp.Or(a.InboxPrefix, s.InboxPrefix), a.TLSFirst || s.TLSFirst
	a.CA, a.JetStream = cmp.Or(a.CA, s.CA), cmp.Or(a.JetStream, domainPrefix(s.JSDomain), s.JSAPIPrefix)
	if a.Cert == "" {
		if a.Cert, a.Key = s.Cert, cmp.Or(a.Key, s.Key); s.WinCertStoreType != "" {
			return a, errors.New("regent can't use windows_cert_store. Add --tlscert FILE and --tlskey FILE")
		}
	}
	if hasLogin {
		return a, nil
	}
	if a.User, a.Password, a.Token = s.User, s.Password, s.Token; s.User == "" {
		a.Creds, a.NKey = s.Creds, s.NKey
	}
	if cmp.Or(s.NSCLookup, s.UserJwt) != "" && cmp.Or(a.User, a.Creds, a.NKey) == "" ||
		slices.ContainsFunc([]string{a.Creds, a.NKey, a.Password, a.Token}, secretElsewhere.MatchString) {
		return a, errors.New("regent can't use a login from nsc, user_jwt, env://, op:// or data:. Save the login as a file, and add --creds FILE")
	}
	return a, nil
}

var errNoContext = errors.New("no such context")

// madeByRegent begins the description of contexts that regent made. Other contexts are never replaced.
const madeByRegent = "regent cluster "

// newContext returns the file for a context, and the directory for its credentials.
func newContext(name string) (path, dir string, err error) {
	path, err = contextPath(name)
	if err != nil || strings.HasPrefix(name, ".") {
		return "", "", usage("--context", "%w", cmp.Or(err, fmt.Errorf("invalid name %q", name)))
	}
	if old, _, err := loadContext(path); !errors.Is(err, errNoContext) && !strings.HasPrefix(old.Description, madeByRegent) {
		const hint = "choose another name, or remove the old context first with: nats context rm NAME"
		return "", "", failure("cookie creds", "%s exists, and regent did not make it", path).WithHint(hint)
	}
	return path, filepath.Join(filepath.Dir(path), "..", "regent", name), nil
}

func writeContext(path string, s natscontext.Settings) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return cred.WriteSecret(path, append(text, '\n'))
}
