package access

import "slices"

// The first release gave other fingerprints to the same cookies.

// Renamed returns the memory with another fingerprint for the same cookie.
func (m CookieMemory) Renamed(from, to string) CookieMemory {
	all := slices.Concat([]string{m.Use, m.Also}, m.Dropped)
	if i := slices.Index(all, from); i >= 0 {
		all[i] = to
	}
	return CookieMemory{Cookies{all[0], all[1]}, all[2:]}
}
