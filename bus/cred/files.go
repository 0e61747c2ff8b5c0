package cred

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Names of the files that WriteCreds and WriteNKey write.
const (
	FileURL   = "url"
	FileCreds = "creds"
	FileCA    = "ca"
	FileCert  = "cert"
	FileKey   = "key"
	FileNKey  = "nkey"
	FileLogin = "login" // token of a login with a role, if there is no file creds
)

// credsFiles lists all these files. writeDir writes url first: it marks the directory as made by
// regent.
var credsFiles = []string{FileURL, FileCreds, FileCA, FileCert, FileKey, FileNKey, FileLogin}

// file is a file to write.
type file struct {
	name string
	data []byte
}

// WriteCreds writes the files that any NATS client needs to connect to url as u: url, creds, ca,
// cert and key.
func (a *Authority) WriteCreds(dir string, u User, url string) error {
	token, err := a.UserJWT(u)
	if err != nil {
		return fmt.Errorf("user token: %w", err)
	}
	leaf, err := a.newClientLeaf(AllRights)
	if err != nil {
		return err
	}
	return (&login{token: token, key: a.keys().users[u], leaf: leaf, a: a}).writeAll(dir, url)
}

// WriteAll is like Authority.WriteCreds, for this login.
func (l *Login) WriteAll(dir, url string) error { return l.open().writeAll(dir, url) }

func (l *login) writeAll(dir, url string) error {
	files, err := l.files()
	if err != nil {
		return fmt.Errorf("write credentials to %s: %w", dir, err)
	}
	return writeDir(dir, append(files, file{FileURL, []byte(url + "\n")}))
}

// CheckDir returns an error if dir has files that regent did not make and that new credentials
// would replace or remove. Regent's own directories have a file url.
func CheckDir(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, FileURL)); err == nil {
		return nil
	}
	for _, name := range credsFiles {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return fmt.Errorf("%s has a file %s that regent did not make. Choose another directory with --dir", dir, name)
		}
	}
	return nil
}

// OwnerOf returns the name in the login with a role that dir has, or "".
func OwnerOf(dir string) string {
	for _, name := range []string{FileCreds, FileLogin} {
		if who, _, ok := ReadRole(Access{Creds: filepath.Join(dir, name)}); ok {
			return who.Name
		}
	}
	return ""
}

// writeDir writes files with mode 0600 into dir. It makes dir with mode 0700 if necessary, and
// removes files of an earlier login from it.
func writeDir(dir string, files []file) error {
	if err := CheckDir(dir); err != nil {
		return err
	}
	err := bare(os.MkdirAll(dir, 0o700))
	for _, name := range credsFiles {
		path, i := filepath.Join(dir, name), slices.IndexFunc(files, func(f file) bool { return f.name == name })
		switch {
		case err != nil:
		case i >= 0:
			err = writeSecret(path, files[i].data)
		default:
			if err = bare(os.Remove(path)); errors.Is(err, fs.ErrNotExist) {
				err = nil
			}
		}
	}
	if err != nil {
		return fmt.Errorf("write credentials to %s: %w", dir, err)
	}
	return nil
}
