package cred

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"
	"unicode"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
)

// Errors about cookies. They are wrapped with details.
var (
	ErrCookieReadable = errors.New("others can access this secret")
	ErrCookieWeak     = errors.New("this cookie may be easy to guess")
	ErrCookieEmpty    = errors.New("empty cookie")
)

var errMode = errors.New("expected 0400 or 0600")

const (
	cookieDistinctMin = 8    // least number of different characters in a random cookie
	cookieBytesMax    = 4096 // a larger file is not a cookie
)

// randomPrefix begins every cookie that regent generates. Without the prefix, a passphrase of 43
// characters could be mistaken for 256 random bits in base64.
const randomPrefix = "regent-"

// randomForm matches 256 bits: in base64 as regent writes them, or in hexadecimal.
var randomForm = lazy.Compile(`^(?:` + randomPrefix + `[A-Za-z0-9_-]{43}|[0-9a-fA-F]{64})$`)

// Cookie is the secret that all nodes of a cluster share.
type Cookie struct {
	secret
	value func() string
}

// NewCookie checks the text of a cookie, and removes trailing newlines. It returns ErrCookieWeak if the
// text does not look like 256 random bits, unless the parameter insecure is true.
func NewCookie(value string, insecure bool) (Cookie, error) {
	switch value = strings.TrimRight(value, "\r\n"); {
	case value == "":
		return Cookie{}, ErrCookieEmpty
	case len(value) > cookieBytesMax:
		return Cookie{}, fmt.Errorf("cookie longer than %d bytes", cookieBytesMax)
	case !insecure && flaw(value) != "":
		return Cookie{}, fmt.Errorf("the cookie has %s, and so is another cookie. Remove that. "+
			"If a cluster already runs with exactly this text, keep it, and start the nodes with --insecure-cookie", flaw(value))
	case !insecure && !looksRandom(value) && !madeByFirstRelease(value):
		return Cookie{}, fmt.Errorf("%w: this version of \"regent cookie init\" did not make it", ErrCookieWeak)
	}
	return Cookie{value: func() string { return value }}, nil
}

// Flaw names what copying or an editor may have added to the cookie, or returns "". The addition stays
// a part of the cookie, because a cluster may have derived its keys from that text.
func (c Cookie) Flaw() string { return flaw(c.value()) }

func flaw(value string) string {
	switch {
	case strings.Contains(value, "\x00"):
		return "zero bytes (it is saved as UTF-16, not as UTF-8)"
	case strings.HasPrefix(value, "\ufeff"):
		return "a byte order mark (BOM) at its start"
	case strings.TrimSpace(value) != value:
		return "white space at its start or end"
	case strings.ContainsAny(value, "\r\n"):
		return "more than one line"
	case strings.ContainsFunc(value, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Cf) }):
		return "an invisible character"
	case strings.Trim(value, `"'“”‘’`) != value:
		return "quotes around it"
	}
	return ""
}

// looksRandom reports whether a cookie has the form of a generated one. It also requires several
// different characters, to reject typed values such as "aaaa…".
func looksRandom(value string) bool {
	letters := []byte(strings.TrimPrefix(value, randomPrefix))
	slices.Sort(letters)
	return randomForm.MatchString(value) && len(slices.Compact(letters)) >= cookieDistinctMin
}

// IsZero reports whether the cookie is unset.
func (c Cookie) IsZero() bool { return c.value == nil }

// Fingerprint returns a short ID of the cookie that is safe to show. The ID differs for each cluster
// name.
func (c Cookie) Fingerprint(cluster string) string { return fingerprint(c.root(cluster)) }

// ReadCookie reads a cookie file. If other users can access it, the error is ErrCookieReadable.
func ReadCookie(path string, insecure bool) (c Cookie, err error) {
	value, err := readSecret(path)
	if err == nil {
		c, err = NewCookie(string(value), insecure)
	}
	if err != nil {
		return c, fmt.Errorf("cookie file %s: %w", path, withoutPath(err))
	}
	return c, nil
}

// LoadCookie is like ReadCookie, but makes a missing file, with 256 random bits and mode 0400. If
// several processes do this at once, all get the same cookie: only the first one creates the file.
func LoadCookie(path string, insecure bool) (Cookie, error) {
	if c, err := ReadCookie(path, insecure); !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	var random [32]byte
	_, _ = rand.Read(random[:]) // never fails
	text := randomPrefix + base64.RawURLEncoding.EncodeToString(random[:]) + "\n"
	if err := disk.Write(path, []byte(text), disk.Options{Mode: 0o400, KeepOld: true}); err != nil && !errors.Is(err, fs.ErrExist) {
		return Cookie{}, fmt.Errorf("cookie file %s: create: %w", path, withoutPath(err))
	}
	return ReadCookie(path, insecure)
}

// readSecret reads a file, unless other users can access it. It checks the permissions after opening the
// file, so nobody can replace the file between the check and the read.
func readSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case disk.HasOwners && disk.Owner(info) != 0 && disk.Owner(info) != os.Geteuid():
		// During a cookie change, a node automatically accepts a second cookie file. Without this check,
		// another user could create that file and join the cluster.
		return nil, fmt.Errorf("%w: it belongs to another user. If it is yours, run: chown %d %s", ErrCookieReadable, os.Geteuid(), path)
	case runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0:
		if err := checkGroup(f, info); err != nil {
			return nil, fmt.Errorf("%w: mode is %04o, %w", ErrCookieReadable, info.Mode().Perm(), err)
		}
	}
	return io.ReadAll(io.LimitReader(f, cookieBytesMax+2))
}

// secret makes the type that embeds it print as [redacted]. Such a type also keeps its secrets inside
// functions, because fmt calls no methods for a value in an unexported field.
type secret struct{}

const redacted = "[redacted]"

func (secret) String() string               { return redacted }
func (secret) Format(f fmt.State, _ rune)   { _, _ = io.WriteString(f, redacted) }
func (secret) LogValue() slog.Value         { return slog.StringValue(redacted) }
func (secret) MarshalText() ([]byte, error) { return []byte(redacted), nil }
