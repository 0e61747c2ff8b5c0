// Package node (not for users) has the names of nodes, and their encoding for NATS subjects and keys of the store.
//
// Only the names in the API of package manager are meant for users.
package node

import (
	"errors"
	"fmt"
	"strings"
)

// Name is a node's full name, "name@host". The zero value names no node.
type Name string

// ErrName is wrapped by every error of Parse.
var ErrName = errors.New("invalid node name")

// Parse checks that s is name@host. The name is [A-Za-z0-9_-]+, the host a host name or IP address.
func Parse(s string) (Name, error) {
	base, host, found := strings.Cut(s, "@")
	switch {
	case !found:
		return "", fmt.Errorf("%w %q: no host part, expected name@host", ErrName, s)
	case base == "":
		return "", fmt.Errorf("%w %q: nothing before the @", ErrName, s)
	case host == "":
		return "", fmt.Errorf("%w %q: nothing after the @", ErrName, s)
	}
	if bad := first(base, invalidInBase); bad != "" {
		return "", fmt.Errorf("%w %q: %q is not allowed before the @ (letters, digits, _ and - are)", ErrName, s, bad)
	}
	if bad := first(host, invalidInHost); bad != "" {
		return "", fmt.Errorf("%w %q: %q is not allowed in a host", ErrName, s, bad)
	}
	if len(s) > MaxLen {
		return "", fmt.Errorf("%w %q: longer than %d bytes", ErrName, s, MaxLen)
	}
	return Name(s), nil
}

// first returns the first character of s that is in a set, or "".
func first(s string, in func(rune) bool) string {
	for _, r := range s {
		if in(r) {
			return string(r)
		}
	}
	return ""
}

// MaxLen is the longest accepted name in bytes: the atom limit of Erlang.
const MaxLen = 255

func invalidInBase(r rune) bool {
	return !(r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' || r == '-')
}

func invalidInHost(r rune) bool { return invalidInBase(r) && !strings.ContainsRune(".:[]", r) }

// Base is the part before the @.
func (n Name) Base() string { base, _, _ := strings.Cut(string(n), "@"); return base }

// Host is the part after the @.
func (n Name) Host() string { _, host, _ := strings.Cut(string(n), "@"); return host }

// Long reports whether n is a long name: its host has a dot or is an IPv6
// address. (OTP: erl -name; short names come from -sname.)
func (n Name) Long() bool { return strings.ContainsAny(n.Host(), ".:") }

const hexUpper = "0123456789ABCDEF"

// Token encodes s as one NATS subject token: A-Za-z0-9_- stay, every other
// byte becomes =XX. It is the inverse of Untoken.
func Token(s string) string {
	if strings.IndexFunc(s, invalidInBase) < 0 {
		return s
	}
	var b strings.Builder
	for i := range len(s) {
		if c := s[i]; invalidInBase(rune(c)) {
			b.WriteByte('=')
			b.WriteByte(hexUpper[c>>4])
			b.WriteByte(hexUpper[c&15])
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// ErrToken is wrapped by every error of Untoken.
var ErrToken = errors.New("invalid token")

// Untoken decodes what Token encoded. It refuses other spellings, so that a name has only one token.
func Untoken(t string) (string, error) {
	b := make([]byte, 0, len(t))
	for i := 0; i < len(t); i++ {
		c, escaped := t[i], false
		if c == '=' && i+2 < len(t) {
			hi, lo := strings.IndexByte(hexUpper, t[i+1]), strings.IndexByte(hexUpper, t[i+2])
			if escaped = hi >= 0 && lo >= 0; escaped {
				c, i = byte(hi<<4|lo), i+2
			}
		}
		if escaped != invalidInBase(rune(c)) {
			return "", fmt.Errorf("%w %q: %q is not encoded correctly", ErrToken, t, c)
		}
		b = append(b, c)
	}
	return string(b), nil
}
