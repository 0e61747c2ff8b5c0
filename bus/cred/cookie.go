package cred

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"
)

// Errors about cookies. They are wrapped with details.
var (
	ErrCookieReadable = errors.New("others can access this secret")
	ErrCookieWeak     = errors.New("this cookie may be easy to guess")
	ErrCookieEmpty    = errors.New("empty cookie")
)

const (
	cookieDistinctMin = 8    // least number of different characters in a random cookie
	cookieBytesMax    = 4096 // a larger file is not a cookie
)

// randomPrefix begins the cookies that regent makes. Otherwise any text of 43 characters could look
// random.
const randomPrefix = "regent-"

// randomForm matches 256 bits: in base64 as regent writes them, or in hexadecimal.
var randomForm = regexp.MustCompile(`^(?:` + randomPrefix + `[A-Za-z0-9_-]{43}|[0-9a-fA-F]{64})$`)

const redacted = "[redacted]"

// Cookie is the secret that all nodes of a cluster share (Erlang: the magic cookie). Copies share
// the derived roots. The zero value is no cookie.
//
// The secret is inside a function, so that fmt can't print it. For a value in an unexported field
// fmt doesn't call String or Format, and it may print what a pointer points to.
type Cookie struct{ open func() *secret }

type secret struct {
	value string

	mu    sync.Mutex
	roots map[string][]byte // by cluster; filled when needed
}

// NewCookie checks value and removes line ends from its end. Unless insecure is set, the cookie
// must look like 256 random bits; otherwise the error is ErrCookieWeak. This also affects random
// cookies from earlier versions, which look different. An empty value is ErrCookieEmpty.
func NewCookie(value string, insecure bool) (Cookie, error) {
	value = strings.TrimRight(value, "\r\n")
	if value == "" {
		return Cookie{}, ErrCookieEmpty
	}
	if len(value) > cookieBytesMax {
		return Cookie{}, fmt.Errorf("cookie longer than %d bytes", cookieBytesMax)
	}
	if !insecure && !random(value) {
		return Cookie{}, fmt.Errorf("%w: it does not have the form that \"regent cookie init\" writes now", ErrCookieWeak)
	}
	s := &secret{value: value}
	return Cookie{func() *secret { return s }}, nil
}

// random reports whether value looks like 256 random bits. A value with few different characters
// was typed by a person.
func random(value string) bool {
	different := map[rune]bool{}
	for _, r := range strings.TrimPrefix(value, randomPrefix) {
		different[r] = true
	}
	return randomForm.MatchString(value) && len(different) >= cookieDistinctMin
}

// IsZero reports whether c is the zero value.
func (c Cookie) IsZero() bool { return c.open == nil }

// Equal reports whether both are the same secret.
func (c Cookie) Equal(o Cookie) bool {
	if c.IsZero() || o.IsZero() {
		return c.IsZero() == o.IsZero()
	}
	return c.open().value == o.open().value
}

// Fingerprint returns a short public name of the cookie in a cluster.
func (c Cookie) Fingerprint(cluster string) string { return fingerprint(c.root(cluster)) }

// String returns [redacted].
func (c Cookie) String() string { return redacted }

// GoString returns [redacted].
func (c Cookie) GoString() string { return redacted }

// Format prints [redacted], whatever the verb.
func (c Cookie) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, redacted) }

// LogValue returns [redacted].
func (c Cookie) LogValue() slog.Value { return slog.StringValue(redacted) }

// MarshalText returns [redacted], also for JSON and YAML.
func (c Cookie) MarshalText() ([]byte, error) { return []byte(redacted), nil }
