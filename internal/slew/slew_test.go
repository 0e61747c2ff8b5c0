package slew

import (
	"math"
	"testing"
	"time"
)

func TestBoundsCoverAllThatLinuxAllows(t *testing.T) {
	const most = 0.1 + 0.5/4 + 2*500e-6
	for _, d := range []time.Duration{time.Millisecond, 3 * time.Second, 10 * time.Minute, math.MaxInt64} {
		if share := float64(Timeout(d)) / (1 - most) / float64(d); share > 1 || share < 0.99 {
			t.Errorf("the slowest timer fires after %.3f of %v", share, d)
		}
		if share := float64(Elapsed(d)) * (1 + most) / float64(d); share > 1 || share < 0.99 {
			t.Errorf("%v on the fastest clock count as %.3f of the true time", d, share)
		}
	}
}
