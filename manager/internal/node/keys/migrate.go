package keys

import (
	"runtime/debug"
	"slices"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
)

// The cookies and the file cookie.json of the first release.

func (c *Cookies) renameFirstFingerprints(given access.Cookies) {
	if c.memory.Use != "" && !slices.Contains(given.Accepted(), c.memory.Use) { // perhaps the first release has written the file
		for first, present := range c.FirstFingerprints() {
			c.memory = c.memory.Renamed(first, present)
		}
	}
}

func (c *Cookies) warnOfFirstForm(given access.Cookies) {
	if cred.HasFirstForm(c.Cookie) && c.state.Use == given.Use {
		c.Log.Warn("the cookie has the form of the first release, so regent can't tell whether it is random", "hint", "replace it. Run: regent cookie rotate")
	}
}

// FirstFingerprints maps the first release's fingerprints of the node's cookies to the present ones. It is slow.
func (c *Cookies) FirstFingerprints() map[string]string {
	defer debug.FreeOSMemory()
	all := map[string]string{}
	for _, cookie := range []cred.Cookie{c.Cookie, c.Also} {
		if !cookie.IsZero() {
			all[cookie.FirstFingerprint()] = cookie.Fingerprint(c.Cluster)
		}
	}
	return all
}
