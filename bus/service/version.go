package service

import (
	"regexp"
	"strings"
)

// semanticVersion is the grammar of semver.org. The micro service library refuses other versions,
// and then the node could not start.
var semanticVersion = regexp.MustCompile(`^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?(\+[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)

// numericLeadingZero finds a number with a leading zero in a pre-release, which semver forbids.
var numericLeadingZero = regexp.MustCompile(`[-.]0\d+(\.|$)`)

// semantic returns a program's version without its "v", or 0.0.0 if it is not a semantic version.
func semantic(version string) string {
	v := strings.TrimPrefix(version, "v")
	pre, _, _ := strings.Cut(v, "+")
	if !semanticVersion.MatchString(v) || numericLeadingZero.MatchString(pre) {
		return "0.0.0"
	}
	return v
}
