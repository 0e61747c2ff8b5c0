package checkup

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

// read returns samples of a clock with this speed. Each request and each answer takes up to delay.
func read(r *rand.Rand, now time.Duration, speed float64, delay time.Duration) (samples []Sample) {
	for range 16 {
		at := now + time.Duration(r.Int64N(int64(delay)))
		s := Sample{Clock{Process: "p", Mono: time.Hour + time.Duration(float64(at)*speed)}, now, at + time.Duration(r.Int64N(int64(delay)))}
		samples, now = append(samples, s), s.Received
	}
	return samples
}

func spread(r *rand.Rand, delay time.Duration, speeds ...float64) Spread {
	var rates []Rate
	for i, speed := range speeds {
		rate, _ := MeasureRate(node.Name(rune('a'+i)), read(r, 0, speed, delay), read(r, time.Second+32*delay, speed, delay))
		rates = append(rates, rate)
	}
	return CompareRates(rates)
}

// Neither delays nor a wrong clock of the observer may give a false alarm, or a false "safe".
func TestLoadGivesNoFalseVerdict(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		delay, observer := time.Microsecond<<r.IntN(20), 0.9+r.Float64()/5
		if s := spread(r, delay, observer, observer*1.00099, observer); s.Unsafe() {
			t.Fatalf("false alarm with delays of %v: %+v", delay, s)
		}
		if s := spread(r, delay, observer, observer*1.00101, observer); s.Safe() {
			t.Fatalf("called safe with delays of %v: %+v", delay, s)
		}
	}
}

func TestQuickAnswersGiveAVerdict(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	if s := spread(r, 200*time.Microsecond, 1, 1.002, 0.9999); !s.Unsafe() || s.Fast != "b" {
		t.Errorf("%+v", s)
	}
	if s := spread(r, 200*time.Microsecond, 1, 1.0001); !s.Safe() {
		t.Errorf("%+v", s)
	}
}

func TestRestartGivesNoRate(t *testing.T) {
	early, late := Sample{Clock{Process: "old", Mono: time.Hour}, 0, 1}, Sample{Clock{Process: "new"}, time.Second, time.Second + 1}
	if r, ok := MeasureRate("a", []Sample{early}, []Sample{late}); ok {
		t.Errorf("%+v", r)
	}
}

func TestSlowAnswerIsNoWrongDate(t *testing.T) {
	quick := Sample{Clock{WallMS: 1000}, 0, time.Millisecond}
	if g := CompareDates(map[node.Name]Sample{"a": quick, "b": {Clock{WallMS: 61_000}, 0, time.Minute}}); g != (Gap{}) {
		t.Errorf("%+v", g)
	}
	if g := CompareDates(map[node.Name]Sample{"a": quick, "b": {Clock{WallMS: 61_000}, 0, time.Second}}); g.Ahead != "b" || g.AtLeast < 58*time.Second {
		t.Errorf("%+v", g)
	}
}

func TestRoomOfDisks(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for d, want := range map[Disk]Room{
		{}:                                           Enough,
		{Free: 50 * gib, Total: 4000 * gib}:          Enough,
		{Free: gib, Total: 100 * gib}:                NearlyFull,
		{Free: 10 * mib, Total: 64 * mib}:            NearlyFull,
		{Free: 60 * mib, Total: 64 * mib}:            Small,
		{Free: 4096, Total: gib}:                     Full,
		{Free: gib, Total: gib, Write: WriteNoSpace}: Full,
	} {
		if got := d.Room(); got != want {
			t.Errorf("%+v: %d, want %d", d, got, want)
		}
	}
}

func TestLeaseForVoter(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		sync, trip time.Duration
		nodes      int
		want       time.Duration
	}{{SyncFast, ms, 3, 2 * time.Second}, {100 * ms, 100 * ms, 3, 9 * time.Second}, {0, 300 * ms, 3, 5 * time.Second}, {100 * ms, 0, 20, 15 * time.Second}} {
		if got := LeaseForVoter(c.sync, c.trip, c.nodes); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
