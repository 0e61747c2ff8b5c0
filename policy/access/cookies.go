package access

import (
	"slices"
)

// Cookies has the fingerprints of a node's cookies. A node has two while one replaces the other.
type Cookies struct {
	Use  string `json:"use"`  // the node logs in with this cookie
	Also string `json:"also"` // the node accepts this cookie too; empty: none
}

// Accepted returns both fingerprints, or the only one.
func (c Cookies) Accepted() []string {
	if c.Also == "" {
		return []string{c.Use}
	}
	return []string{c.Use, c.Also}
}

func (c Cookies) swapped() Cookies { return Cookies{Use: c.Also, Also: c.Use} }

// IsStepTo reports whether a node can change to the next cookies and still talk to the nodes that
// have not changed. One step may add or drop the second cookie, or swap the two.
func (c Cookies) IsStepTo(next Cookies) bool {
	if c.Use == next.Use {
		return c.Also == "" || next.Also == "" || c.Also == next.Also
	}
	return next == c.swapped()
}

// CookieMemory is what a node remembers about its cookies across restarts.
type CookieMemory struct {
	Cookies
	Dropped []string `json:"dropped,omitempty"` // the newest is last
}

const droppedMax = 16

// After returns what the node must remember after it has changed its cookies.
func (m CookieMemory) After(from, to Cookies) CookieMemory {
	dropped := slices.DeleteFunc(slices.Concat(m.Dropped, from.Accepted()), func(cookie string) bool {
		return slices.Contains(to.Accepted(), cookie)
	})
	return CookieMemory{to, dropped[max(0, len(dropped)-droppedMax):]}
}

// Resume returns the cookies with which a node starts. The remembered cookies override the cookie
// files, because the operator renames the files only after a change. ok is false if all given cookies were dropped.
func (m CookieMemory) Resume(given Cookies) (_ Cookies, ok bool) {
	if given.Also == given.Use || slices.Contains(m.Dropped, given.Also) {
		given.Also = ""
	}
	switch {
	case slices.Contains(m.Dropped, given.Use):
		return Cookies{Use: given.Also}, given.Also != ""
	case given.Also != "" && given == m.swapped():
		return m.Cookies, true
	}
	return given, true
}
