// Package access (not for users) decides what people may do in a cluster: which role may use which command, and
// which logins are valid.
//
// Only the names in the API of package manager are meant for users.
package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
)

// Role says what a person may do. Each role includes the rights of the roles before it. Whoever has
// the cluster's cookie needs no role and may do everything.
type Role string

// The roles.
const (
	Viewer   Role = "viewer"   // sees status and history
	Operator Role = "operator" // also starts, stops and moves apps, and reads their output
	Admin    Role = "admin"    // also changes the configuration and the connections between nodes

	Holder Role = CookieHolder // the role of people with the cookie; no login can have this role
)

// Roles are all roles, the one with the fewest rights first.
var Roles = []Role{Viewer, Operator, Admin}

// verbs lists each request under the lowest role that may send it.
var verbs = map[Role][]string{
	Viewer:   {"status", "voters"},
	Operator: {"start", "stop", "takeover", "permit", "reset", "restart", "drain", "undrain", "pause", "resume", "logs"},
	Admin:    {"load", "config", "reload", "forget", "setvoters", "allow", "connect", "disconnect"},
	Holder:   {"login", "record", "recover"}, // without a quorum, a node can't tell whether a login was revoked
}

// ParseRole returns the role with this name.
func ParseRole(s string) (Role, error) {
	if r := Role(s); slices.Contains(Roles, r) {
		return r, nil
	}
	return "", fmt.Errorf("there is no role %q; the roles are viewer, operator and admin", s)
}

// Verbs returns the requests that a role may send to nodes.
func (r Role) Verbs() []string {
	var all []string
	for _, least := range append(slices.Clone(Roles), Holder) {
		all = append(all, verbs[least]...)
		if least == r {
			return all
		}
	}
	return nil
}

// Includes reports whether r has all rights of the other role.
func (r Role) Includes(other Role) bool {
	return slices.Contains(Roles, other) && slices.Index(Roles, r) >= slices.Index(Roles, other)
}

// Login identifies one person or program, and gives it a role.
type Login struct {
	Name    string    `json:"name"` // name of the person or program
	Role    Role      `json:"role"`
	Key     string    `json:"key"` // public key
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
	Revoked bool      `json:"revoked,omitempty"`
	Cookie  string    `json:"cookie,omitempty"` // fingerprint of the cookie that signed it; empty: unknown

	Extra policy.Extra `json:"-"` // unknown fields of the record
}

// Errors about logins.
var (
	ErrRevoked  = errors.New("this login was revoked")
	ErrExpired  = errors.New("this login has expired")
	ErrEnded    = errors.New("this login belongs to a cookie that was replaced")
	ErrUnlisted = errors.New("this login is not in the cluster's list of logins")
	ErrNoLogin  = errors.New("no such login")
	ErrTooMany  = errors.New("the cluster has too many logins")
	errBadName  = errors.New("a name has letters, digits and . _ - @, at most 64 of them, and begins with a letter or digit")
	errReserved = errors.New("this name is reserved for those who have the cookie. Choose another name")
)

// CookieHolder is the name that the history shows for a person who has used the cookie.
const CookieHolder = "cookie"

var validName = lazy.Compile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// loginsMax keeps the record of all logins much smaller than the largest value of the store.
const loginsMax = 1000

// Logins are all logins of a cluster, the oldest first.
type Logins []Login

// CheckName returns an error if name can't be the name of a login.
func CheckName(name string) error {
	switch {
	case strings.EqualFold(name, CookieHolder):
		return errReserved
	case !validName.MatchString(name):
		return errBadName
	}
	return nil
}

// Servers describes the NATS servers that accept the logins.
type Servers struct {
	External bool     // external servers: they accept a key until somebody removes it from their configuration
	Cookies  []string // fingerprints of the accepted cookies; the nodes' own servers accept logins that these cookies have signed
}

// Check returns why a login is not valid, or nil if it is valid.
func (s Servers) Check(l Login, now time.Time) error {
	switch {
	case l.Revoked:
		return ErrRevoked
	case !l.Expires.IsZero() && !now.Before(l.Expires):
		return ErrExpired
	case !s.External && l.Cookie != "" && !slices.Contains(s.Cookies, l.Cookie):
		return ErrEnded
	}
	return nil
}

// canForget reports whether a login can be removed from the list. The nodes' own servers accept a
// login that is not in the list until it expires or its cookie is replaced. So a revoked login must
// stay in the list until then. On an external NATS the nodes refuse all keys that are not in the
// list.
func (s Servers) canForget(l Login, now time.Time) bool {
	revoked := l.Revoked
	l.Revoked = false
	return s.External && revoked || s.Check(l, now) != nil
}

// Add adds a login, unless the list has its key already. Several logins may have the same name, so
// that a person can get a new one before the old one expires. If the list is full, Add removes the
// oldest login that can be forgotten.
func (all Logins) Add(l Login, s Servers, now time.Time) (Logins, error) {
	if err := CheckName(l.Name); err != nil {
		return nil, fmt.Errorf("%q: %w", l.Name, err)
	}
	if all.find(l.Key) >= 0 {
		return all, nil
	}
	next := slices.Clone(all)
	for len(next) >= loginsMax {
		i := slices.IndexFunc(next, func(l Login) bool { return s.canForget(l, now) })
		switch {
		case i >= 0:
			next = slices.Delete(next, i, i+1)
		case s.External:
			return nil, fmt.Errorf("%w: the limit is %d. Revoke one that nobody needs. Run: regent cookie revoke NAME", ErrTooMany, loginsMax)
		default:
			return nil, fmt.Errorf("%w: the limit is %d, and revoked logins count until they expire. Wait until one expires, or replace the cookie, which ends all logins. Run: regent cookie rotate", ErrTooMany, loginsMax)
		}
	}
	return append(next, l), nil
}

// Revoke revokes all logins with this name. It ignores upper and lower case.
func (all Logins) Revoke(name string) (Logins, error) {
	next, found := slices.Clone(all), false
	var names []string
	for i := range next {
		if strings.EqualFold(next[i].Name, name) {
			next[i].Revoked, found = true, true
		} else if !next[i].Revoked && !slices.Contains(names, next[i].Name) {
			names = append(names, next[i].Name)
		}
	}
	switch {
	case found:
		return next, nil
	case len(names) == 0:
		return nil, fmt.Errorf("%w: %s has none, and nobody else has one", ErrNoLogin, name)
	}
	slices.Sort(names)
	return nil, fmt.Errorf("%w: %s has none; these names have one: %s", ErrNoLogin, name, strings.Join(names, ", "))
}

// After merges the list that a node has just read (the receiver) with the node's previous list. Either
// list may be outdated, so a login that is revoked in either stays revoked. On an external NATS, a login
// that the receiver lacks is not added again: it may have been revoked and then removed.
func (all Logins) After(before Logins, s Servers, now time.Time) Logins {
	return all.Merge(slices.DeleteFunc(slices.Clone(before), func(l Login) bool {
		return all.find(l.Key) < 0 && (s.External || s.canForget(l, now))
	}))
}

// Merge adds the logins of another list. A login that is revoked in one of the lists is revoked in
// the result.
func (all Logins) Merge(other Logins) Logins {
	next := slices.Clone(all)
	for _, l := range other {
		if i := next.find(l.Key); i < 0 {
			next = append(next, l)
		} else if l.Revoked {
			next[i].Revoked = true
		}
	}
	return next
}

func (all Logins) find(key string) int {
	return slices.IndexFunc(all, func(l Login) bool { return l.Key == key })
}

// RevokedKeys returns the public keys of revoked logins.
func (all Logins) RevokedKeys() []string {
	var keys []string
	for _, l := range all {
		if l.Revoked && l.Key != "" && l.Key != "*" { // NATS reads "*" as all keys
			keys = append(keys, l.Key)
		}
	}
	return keys
}

// Lookup returns the login with this key, and an error if it is not valid. For an unknown key it
// returns an empty Login and no error.
func (all Logins) Lookup(key string, s Servers, now time.Time) (Login, error) {
	i := all.find(key)
	if i < 0 || key == "" { // the cookie has no key, so no entry may lock it out
		return Login{}, nil
	}
	return all[i], s.Check(all[i], now)
}

// Caller is the person who gave a command, as the NATS server reports it.
type Caller struct {
	Name string `json:"name"`           // name of the login, or CookieHolder
	Role Role   `json:"role,omitempty"` // empty: unknown
	From string `json:"from,omitempty"` // address, or the node on the caller's machine; empty: unknown
}

// String returns a text like "alice (operator) from 10.0.0.7".
func (c Caller) String() string {
	text := c.Name
	if c.Name == CookieHolder {
		text = "somebody with the cookie"
	}
	if c.Role != "" && c.Name != CookieHolder {
		text += " (" + string(c.Role) + ")"
	}
	if c.From != "" {
		text += " from " + c.From
	}
	return text
}

// Calling is like String, but adds the name that a person with the cookie has given. Such a person may
// do everything, so nobody checks the name.
func (c Caller) Calling(name string) string {
	if c.Name != CookieHolder || name == "" {
		return c.String()
	}
	return Caller{Name: name, Role: "with the cookie", From: c.From}.String()
}

// ByWhom adds the caller to the text of a command.
func ByWhom(command string, who *Caller) string {
	if who == nil {
		return command
	}
	return command + ", by " + who.String()
}

// MayChooseType reports whether the caller may start an app with this restart type. An app that is not temporary
// can end its node. A caller without a role is a user of an external NATS, or has a login that the list has lost.
func (c Caller) MayChooseType(t policy.RestartType, s Servers) bool {
	return t == "" || t == policy.Temporary || c.Role == Admin || c.Role == "" && (c.Name == CookieHolder || s.External)
}
