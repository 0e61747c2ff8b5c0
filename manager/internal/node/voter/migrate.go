package voter

import "github.com/regent/regent/embedded"

// keepStandalone leaves a store as it is that was made for one voter only. It reports whether the store is such a one.
func (s *Seat) keepStandalone(o *embedded.Options) bool {
	if !embedded.WasStandalone(o.DataDir) {
		return false
	}
	o.ClusterListen = ""
	s.objection.Store(`an older regent has made its store for one voter only. See "Upgrading from the first release" in CHANGELOG.md`)
	return true
}
