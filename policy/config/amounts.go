package config

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

var bytesPattern = regexp.MustCompile(`^(\d+(?:\.\d+)?) ?(?:([KMGT])I?)?B?$`)

// byteCount returns the field for a size such as 512M. M, MB and MiB all mean 1024 K.
func byteCount(dst *policy.Bytes, least policy.Bytes) field {
	const most policy.Bytes = 1 << 50
	return bind(dst, "size, such as `512M`", policy.Bytes.String, func(d *decoder, v tree.Value, what string) policy.Bytes {
		v = d.number(v)
		m := bytesPattern.FindStringSubmatch(strings.ToUpper(v.Text))
		if m == nil {
			d.expected(v, "a size like 512M or 2G for "+what)
			return *dst
		}
		n, _ := strconv.ParseFloat(m[1], 64) // a number that is too large becomes infinity
		n *= float64(int64(1) << (10 * strings.Index(" KMGT", m[2])))
		if n < float64(least) || n > float64(most) {
			d.errorf(v.At, "%s must be between %v and %v, found %s", what, least, most, tree.Clip(v.Text))
			return *dst
		}
		return policy.Bytes(n)
	}).printIfUnset(func() bool { return *dst < least }, "")
}

// processors returns the field for a number of processors. The kernel allows no less than 0.01.
func processors(dst *float64) field {
	format := func(n float64) string { return strconv.FormatFloat(n, 'f', -1, 64) }
	return bind(dst, "number", format, func(d *decoder, v tree.Value, what string) float64 {
		if n, err := strconv.ParseFloat(v.Text, 64); err == nil && n >= 0.01 && n <= 10_000 {
			return n
		}
		d.expected(v, "a number between 0.01 and 10000 for "+what).Hint = "0.5 means half a processor"
		return *dst
	}).printIfUnset(func() bool { return *dst == 0 }, "")
}

// optionalInteger is like integer, but has no default.
func optionalInteger(dst *int, low, high int) field {
	return integer(dst, low, high).printIfUnset(func() bool { return *dst == 0 }, "")
}
