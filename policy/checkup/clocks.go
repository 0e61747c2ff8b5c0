package checkup

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Clock is one reading of a node's clocks.
type Clock struct {
	Process policy.Nonce  `json:"process"` // only readings of one process can be compared
	Mono    time.Duration `json:"mono_ns"` // the clock that measures the lease
	WallMS  int64         `json:"wall_ms"` // the date, as Unix time
}

// Sample is a reading with the observer's own time before and after it. The node has read its clocks at
// some moment between the two. Load makes this window wider, but never wrong.
type Sample struct {
	Clock

	Sent, Received time.Duration
}

// Rate bounds the speed of a node's clock. The observer's clock has the speed 1.
type Rate struct {
	Node      node.Name
	Low, High float64
}

// MeasureRate returns the narrowest bounds that some early and some late samples prove. It returns false
// if they prove nothing, for example because the node has restarted between them.
func MeasureRate(n node.Name, early, late []Sample) (Rate, bool) {
	r := Rate{n, 0, math.Inf(1)}
	for _, a := range early {
		for _, b := range late {
			if shortest := b.Sent - a.Received; shortest > 0 && a.Process == b.Process {
				counted := float64(b.Mono - a.Mono)
				r.Low, r.High = max(r.Low, counted/float64(b.Received-a.Sent)), min(r.High, counted/float64(shortest))
			}
		}
	}
	if r.Low > r.High { // the speed has changed meanwhile
		r.Low, r.High = r.High, r.Low
	}
	return r, !math.IsInf(r.High, 1)
}

// Spread bounds the largest difference in speed between two clocks, as a fraction. The speed of the
// observer's clock cancels out.
type Spread struct {
	Fast, Slow      node.Name // the nodes that differ by AtLeast; empty if that is 0
	AtLeast, AtMost float64
}

// CompareRates returns the spread of the rates.
func CompareRates(rates []Rate) (s Spread) {
	for _, fast := range rates {
		for _, slow := range rates {
			if fast.Node == slow.Node {
				continue
			}
			if proven := fast.Low/slow.High - 1; proven > s.AtLeast {
				s.Fast, s.Slow, s.AtLeast = fast.Node, slow.Node, proven
			}
			s.AtMost = max(s.AtMost, fast.High/slow.Low-1)
		}
	}
	return s
}

// Unsafe reports whether two clocks certainly differ by more than the lease allows.
func (s Spread) Unsafe() bool { return s.AtLeast > policy.DriftMax }

// Safe reports whether no two clocks can differ by more than the lease allows. A spread that is neither
// safe nor unsafe needs a longer measurement.
func (s Spread) Safe() bool { return s.AtMost <= policy.DriftMax }

// DatesApartMax is how far the dates of two machines may be apart without a warning.
const DatesApartMax = 5 * time.Second

// Gap says that the date of one node is at least this far ahead of another node's date.
type Gap struct {
	Ahead, Behind node.Name
	AtLeast       time.Duration
}

// CompareDates returns the largest gap that the samples prove. It is zero if they prove none.
func CompareDates(samples map[node.Name]Sample) (g Gap) {
	nodes := slices.Sorted(maps.Keys(samples))
	for _, ahead := range nodes {
		for _, behind := range nodes {
			a, b := samples[ahead], samples[behind]
			const rounding = time.Millisecond
			dates := time.UnixMilli(a.WallMS).Sub(time.UnixMilli(b.WallMS).Add(a.Received - b.Sent + rounding))
			if dates > g.AtLeast {
				g = Gap{ahead, behind, dates}
			}
		}
	}
	return g
}
