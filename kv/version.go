package kv

import (
	"fmt"
	"strconv"
	"strings"
)

// serverMin is the oldest NATS server version that this package is tested with. Older ones differ
// in compare-and-set, republishing or stream settings.
const serverMin = "2.12.0"

// CheckServer returns ErrOldServer if the server is too old. It accepts a version that it can't
// read, because that is a custom build.
func CheckServer(version string) error {
	have, ok := versionOf(version)
	least, _ := versionOf(serverMin)
	if ok && (have[0] < least[0] || have[0] == least[0] && have[1] < least[1]) {
		return fmt.Errorf("%w: it is %s", ErrOldServer, version)
	}
	return nil
}

// versionOf reads MAJOR.MINOR.
func versionOf(s string) (v [2]int, ok bool) {
	parts := strings.SplitN(s, ".", 3)
	if len(parts) < 2 {
		return v, false
	}
	for i := range v {
		n, err := strconv.Atoi(parts[i])
		if err != nil {
			return v, false
		}
		v[i] = n
	}
	return v, true
}
