package cred

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// LoadCookie reads the cookie file at path. If the file is missing, LoadCookie makes it, with 256
// random bits and mode 0400. The directory must exist. If several processes do this at once, all
// get the same cookie.
//
// If group or others can access the file, the error is ErrCookieReadable. For insecure and other
// errors see NewCookie.
func LoadCookie(path string, insecure bool) (Cookie, error) {
	value, err := readSecret(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err = createCookie(path); err == nil {
			value, err = readSecret(path)
		}
	}
	return cookieIn(path, value, err, insecure)
}

// ReadCookie reads the cookie of another cluster. It makes no file: the error for a missing file
// wraps fs.ErrNotExist. It accepts weak cookies.
func ReadCookie(path string) (Cookie, error) {
	value, err := readSecret(path)
	return cookieIn(path, value, err, true)
}

func cookieIn(path string, value []byte, err error, insecure bool) (Cookie, error) {
	if err != nil {
		return Cookie{}, fmt.Errorf("cookie file %s: %w", path, err)
	}
	c, err := NewCookie(string(value), insecure)
	if err != nil {
		return Cookie{}, fmt.Errorf("cookie file %s: %w", path, err)
	}
	return c, nil
}

// readSecret checks the open file, not the path. So nobody can replace the file between check and
// read.
func readSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, bare(err)
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, bare(err)
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case ofSomebodyElse(info):
		return nil, fmt.Errorf("%w: it belongs to another user. If it is yours, run: chown %d %s", ErrCookieReadable, os.Geteuid(), path)
	case othersMayAccess(info.Mode()):
		return nil, fmt.Errorf("%w: mode is %04o, expected 0400 or 0600", ErrCookieReadable, info.Mode().Perm())
	}
	b, err := io.ReadAll(io.LimitReader(f, cookieBytesMax+2))
	return b, bare(err)
}

// othersMayAccess checks the mode bits of group and others. Windows has none.
func othersMayAccess(m fs.FileMode) bool {
	return runtime.GOOS != "windows" && m.Perm()&0o077 != 0
}

// createCookie writes a complete file and then links it to path. So another process never sees half
// a file. If several processes do this at once, the first link counts.
func createCookie(path string) error {
	var random [32]byte
	_, _ = rand.Read(random[:]) // crypto/rand.Read never fails
	text := randomPrefix + base64.RawURLEncoding.EncodeToString(random[:]) + "\n"
	whole, err := writeTemp(path, []byte(text), 0o400)
	if err != nil {
		return fmt.Errorf("create: %w", err)
	}
	defer func() { _ = os.Remove(whole) }()
	if err := os.Link(whole, path); err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("create: %w", bare(err))
	}
	return nil
}

// writeSecret atomically replaces the file at path. The new file has mode 0600.
func writeSecret(path string, data []byte) error {
	whole, err := writeTemp(path, data, 0o600)
	if err != nil {
		return err
	}
	if err := os.Rename(whole, path); err != nil {
		return errors.Join(bare(err), os.Remove(whole))
	}
	return nil
}

// writeTemp writes data into a new file in the same directory and syncs it.
func writeTemp(path string, data []byte, mode fs.FileMode) (name string, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // O_EXCL, mode 0600
	if err != nil {
		return "", bare(err)
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// bare removes operation and path from an error, because the caller adds them.
func bare(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	if e, ok := errors.AsType[*os.LinkError](err); ok {
		return e.Err
	}
	return err
}
