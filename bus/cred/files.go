package cred

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/access"
)

// The files in the directory of a login.
const (
	FileURL   = "url" // also marks the directory as made by regent
	FileCreds = "creds"
	FileCA    = "ca"
	FileCert  = "cert"
	FileKey   = "key"
	FileNKey  = "nkey"
	FileLogin = "login" // only with FileNKey: commands read the person's name and role from this token
)

var loginFiles = []string{FileURL, FileCreds, FileCA, FileCert, FileKey, FileNKey, FileLogin}

// files returns the contents of the files that a client needs to log in to the voters' servers, by file
// name.
func (l *login) files() map[string][]byte {
	return map[string][]byte{
		FileCreds: l.creds(),
		FileCA:    l.issuer.CA(),
		FileCert:  pemBlock("CERTIFICATE", l.leaf.Certificate[0]),
		FileKey:   pemBlock("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(l.leaf.PrivateKey))),
	}
}

// creds returns the same text as jwt.FormatUserConfig. That function first verifies the token, which
// would delay each start of a command.
func (l *login) creds() []byte {
	token := "-----BEGIN NATS USER JWT-----\n" + l.token + "\n------END NATS USER JWT------\n\n"
	return append([]byte(token), must(jwt.DecorateSeed(must(l.key.Seed())))...)
}

// Write writes an app's files creds, ca, cert and key into dir. The files must not exist. There is
// no fsync, because the app needs them only while it runs.
func (l *Login) Write(dir string) error { return writeFiles(dir, l.get().files(), createSecret) }

// Rewrite replaces the files that Write has made, one at a time.
func (l *Login) Rewrite(dir string) error { return writeFiles(dir, l.get().files(), WriteSecret) }

// Save writes the files with which any NATS client connects to these servers. It makes dir if
// necessary, and removes the files of an earlier login. Call CheckDir first.
func (l *Login) Save(dir string, servers Access) (err error) {
	now := l.get()
	files := now.files()
	if !servers.Embedded {
		files = map[string][]byte{FileNKey: append(slices.Clone(must(now.key.Seed())), '\n')}
		if now.grant.Role != "" {
			files[FileLogin] = []byte(now.token + "\n")
		}
		if servers.CA != "" {
			files[FileCA], err = os.ReadFile(servers.CA)
		}
	}
	files[FileURL] = []byte(servers.Server + "\n")
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("write credentials to %s: %w", dir, err)
	}
	for _, name := range loginFiles {
		if files[name] != nil {
			continue
		}
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return writeFiles(dir, files, WriteSecret)
}

func writeFiles(dir string, files map[string][]byte, write func(path string, data []byte) error) error {
	for _, name := range loginFiles {
		if files[name] == nil {
			continue
		}
		if err := write(filepath.Join(dir, name), files[name]); err != nil {
			return fmt.Errorf("write credentials to %s: %s: %w", dir, name, withoutPath(err))
		}
	}
	return nil
}

// CheckDir returns an error if saving a login for this person would destroy the login of another
// person, or files that regent did not make.
func CheckDir(dir, person string) error {
	_, noURL := os.Stat(filepath.Join(dir, FileURL))
	for _, name := range loginFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil && noURL != nil {
			return fmt.Errorf("%s has a file %s that regent did not make. Choose another directory with --dir", dir, name)
		}
		if who, _, ok := ReadRole(Access{Creds: filepath.Join(dir, name)}); ok && who.Name != person {
			return fmt.Errorf("%s has the login of %s. Choose another --dir or --context, or remove that directory", dir, who.Name)
		}
	}
	return nil
}

// WithDir completes the Access from a directory that "regent cookie creds" has made. Access.Creds may
// name that directory, or the file "creds" in it. WithDir sets the servers, and each file that is not set.
func (a Access) WithDir() (Access, error) {
	dir := a.Creds
	info, err := os.Stat(dir)
	if err != nil || !info.IsDir() && info.Name() != FileCreds {
		return a, nil // Checked reports a missing file
	}
	isDir := info.IsDir()
	if !isDir {
		dir = filepath.Dir(dir)
	}
	servers, noURL := os.ReadFile(filepath.Join(dir, FileURL))
	switch {
	case isDir && noURL != nil:
		return a, fmt.Errorf("%s has no credentials written by \"regent cookie creds --dir\": %w", dir, noURL)
	case noURL != nil:
		return a, nil
	}
	var missing []string
	find := func(given, name string) string {
		path := filepath.Join(dir, name)
		if _, err := os.Stat(path); given == "" && err != nil {
			missing = append(missing, name)
			return ""
		}
		return cmp.Or(given, path)
	}
	otherCA := a.CA != ""
	a.Server = strings.TrimSpace(string(servers))
	a.Creds, a.CA = find("", FileCreds), find(a.CA, FileCA)
	a.Cert, a.Key = find(a.Cert, FileCert), find(a.Key, FileKey)
	a.Embedded = !otherCA && a.Creds != "" && a.CA != ""
	incomplete := a.Creds == "" || len(missing) > 0 && strings.Contains(a.Server, "tls://")
	if a.NKey = find(a.NKey, FileNKey); isDir && a.NKey == "" && incomplete {
		return a, fmt.Errorf("%s has no file %s. Copy the whole directory", dir, missing[0])
	}
	return a, nil
}

// ReadRole returns the grant and public key of the Access's login. ok is false if the login has no role.
func ReadRole(a Access) (who Grant, key string, ok bool) {
	path := a.Creds
	if path == "" && a.NKey != "" {
		path = filepath.Join(filepath.Dir(a.NKey), FileLogin)
	}
	text, _ := os.ReadFile(path) // errors here and in the next line show up as a decoding error
	token, _ := jwt.ParseDecoratedJWT(text)
	claims, err := jwt.DecodeUserClaims(token)
	if err != nil {
		return Grant{}, "", false
	}
	g := Grant{Name: claims.Name, Cluster: claims.Audience}
	if claims.Expires != 0 {
		g.Expires = time.Unix(claims.Expires, 0)
	}
	for _, tag := range claims.Tags {
		if role, ok := strings.CutPrefix(tag, roleTag); ok {
			g.Role = access.Role(role)
		}
	}
	return g, claims.Subject, g.Role != ""
}

// WriteSecret atomically replaces a file. The new file has mode 0600.
func WriteSecret(path string, data []byte) error {
	return withoutPath(disk.Write(path, data, disk.Options{Mode: 0o600}))
}

func createSecret(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// withoutPath removes operation and path from an error, because the caller adds them.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}
