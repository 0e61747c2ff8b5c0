package mount

import (
	"slices"

	"github.com/regent/regent/policy/config"
)

// Table returns a text that changes with each mount and unmount.
func Table() string { return readText(self().file("mountinfo")) }

// Foreign returns where somebody other than regent has mounted the device, or "". The machine's
// root is no shared disk, but a typo.
func Foreign(m config.Mount) (path string) {
	file, err := locate(m.Device)
	v := volume{Mount: m, Number: numberOf(file)}
	isOwn := func() bool {
		return len(records(func(r record) bool {
			return slices.ContainsFunc(r.Volumes, func(own volume) bool { return own.Number == v.Number && !own.replaced() })
		})) > 0
	}
	if err != nil || v.Number == 0 || isOwn() {
		return ""
	}
	found := slices.DeleteFunc(self().mounts(), func(e entry) bool { return !v.has(e) })
	if len(found) == 0 || isOwn() || slices.ContainsFunc(found, func(e entry) bool { return e.path == "/" }) { // a helper may have begun meanwhile
		return ""
	}
	return found[0].path
}
