package config

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

const (
	bandwidthMin policy.Bytes = 10e3
	bandwidthMax policy.Bytes = 1e12
)

var (
	bandwidthParts = lazy.Compile(`^(\d+(?:\.\d+)?)\pZ*((?i:[kmg]i?)?)(.*)$`)
	maybeThousands = lazy.Compile(`^[1-9]\d{0,2}\.\d{3}$`)

	// People write "mb/s" and "mbps" for both bits and bytes, so neither pattern has them.
	inBytes = lazy.Compile(`^(?i:[kmg]i?)?(Bps|(B|(?i:bytes?))(?i:/s|/sec))$`)
	inBits  = lazy.Compile(`^([kKMG]?bps|(?i:([kmg]i?)?bits?(/s|/sec)?))$`)

	unitPrefixes = map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}
)

// bandwidth returns the field for bytes per second.
func bandwidth(dst *policy.Bytes) field {
	return bind(dst, "rate", formatBandwidth, func(d *decoder, v tree.Value, what string) policy.Bytes {
		rate, ok := parseBandwidth(v.Text)
		if !ok {
			d.expected(v, "a rate in bytes or bits for "+what).Hint = "write it like 2.5MB/s or 20Mbit/s. For no limit, remove the key"
			return *dst
		}
		if rate < float64(bandwidthMin) || rate > float64(bandwidthMax) {
			e := d.errorf(v.At, "%s must be between %s and %s, found %s", what, formatBandwidth(bandwidthMin), formatBandwidth(bandwidthMax), tree.Clip(v.Text))
			e.Hint = "for no limit, remove the key"
			return *dst
		}
		return policy.Bytes(math.Round(rate))
	}).printIfUnset(func() bool { return *dst == 0 }, "")
}

func parseBandwidth(text string) (bytesPerSecond float64, ok bool) {
	m := bandwidthParts.FindStringSubmatch(strings.TrimSpace(text))
	if m == nil || maybeThousands.MatchString(m[1]) {
		return 0, false
	}
	n, _ := strconv.ParseFloat(m[1], 64) // a number that is too large becomes infinity
	n *= unitPrefixes[strings.ToLower(m[2])]
	unit := m[2] + m[3]
	if inBits.MatchString(unit) {
		return n / 8, true
	}
	return n, inBytes.MatchString(unit)
}

// formatBandwidth uses the largest unit that is exact.
func formatBandwidth(rate policy.Bytes) string {
	for _, prefix := range []string{"Gi", "G", "Mi", "M", "k", "Ki"} {
		unit := policy.Bytes(unitPrefixes[strings.ToLower(prefix)])
		if rate%unit == 0 {
			return fmt.Sprintf("%d%sB/s", rate/unit, prefix)
		}
	}
	return fmt.Sprintf("%dB/s", rate)
}
