package pace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	tenMbit = 1_250_000 // bytes per second
	packet  = 1200      // bytes
	ms      = time.Millisecond
)

// link has an endless queue. Its senders always have more to send, and don't know of one another.
type link struct {
	rate    int
	trip    time.Duration
	senders []*Window
	loses   func() bool // asked for each packet; may be nil

	now, freeAt time.Duration
	messages    []message
}

type message struct {
	sender, bytes   int
	sent, confirmed time.Duration
}

// repair returns how long TCP needs to repeat the lost packets of a message.
func (l *link) repair(bytes int) (longest time.Duration) {
	for ; l.loses != nil && bytes > 0; bytes -= packet {
		var took time.Duration
		for l.loses() {
			took += l.trip * 5 / 4 // TCP first waits for packets that have only been overtaken
		}
		longest = max(longest, took)
	}
	return longest
}

// run returns the longest wait in the queue, and the bytes per second of all senders and of the slowest.
func (l *link) run(d time.Duration) (longest time.Duration, all, slowest int) {
	carried := make([]int, len(l.senders))
	for end := l.now + d; l.now < end; {
		for i, w := range l.senders {
			for n := w.Piece(l.now, 0); n > 0; n = w.Piece(l.now, 0) {
				w.Sent(n, l.now)
				l.freeAt = max(l.freeAt, l.now) + time.Duration(n)*time.Second/time.Duration(l.rate)
				l.messages = append(l.messages, message{i, n, l.now, l.freeAt + l.trip + l.repair(n)})
			}
		}
		longest = max(longest, l.freeAt-l.now)
		m := l.messages[0]
		l.messages, l.now = l.messages[1:], max(l.now, m.confirmed) // TCP keeps the order
		l.senders[m.sender].Confirmed(m.bytes, m.sent, l.now)
		carried[m.sender] += m.bytes
		all += m.bytes
	}
	return longest, all / int(d.Seconds()), slices.Min(carried) / int(d.Seconds())
}

func TestQueueStaysShortForAnHour(t *testing.T) {
	for _, trip := range []time.Duration{ms, 100 * ms} {
		for _, senders := range []int{1, 2, 6} {
			t.Run(fmt.Sprint(senders, " senders at ", trip), func(t *testing.T) {
				l := link{rate: tenMbit, trip: trip}
				for range senders { // each begins behind the queue of the others
					l.senders = append(l.senders, &Window{})
					if longest, _, _ := l.run(3 * time.Second); longest > 250*ms {
						t.Errorf("at the start, the queue is %v long", longest)
					}
				}
				l.run(time.Minute)
				longest, all, slowest := l.run(time.Hour)
				if longest > 120*ms || all < tenMbit*8/10 || slowest < all/senders/3 {
					t.Errorf("the queue is %v long; all send %d B/s, and the slowest %d B/s", longest, all, slowest)
				}
			})
		}
	}
}

func TestLinkChanges(t *testing.T) {
	l := link{rate: 100 * tenMbit, trip: ms, senders: []*Window{{}}}
	if _, all, _ := l.run(time.Second); all < l.rate*95/100 {
		t.Errorf("a fast link carries %d B/s in its first second", all)
	}
	l.rate = tenMbit
	if longest, _, _ := l.run(2 * time.Second); longest > 550*ms {
		t.Errorf("when the link slows down, the queue is %v long", longest)
	}
	if longest, _, _ := l.run(time.Second); longest > 80*ms {
		t.Errorf("two seconds later, the queue is %v long", longest)
	}
	l.trip = 120 * ms
	l.run(30 * time.Second)
	if _, all, _ := l.run(time.Minute); all < tenMbit*8/10 {
		t.Errorf("a path that has become longer carries %d B/s", all)
	}
}

func TestQueueIsShorterForAWhileAfterAStall(t *testing.T) {
	l := link{rate: tenMbit, trip: ms, senders: []*Window{{}, {}}}
	l.run(3 * time.Second)
	l.freeAt += 250 * ms // TCP repeats a lost packet
	l.run(2 * time.Second)
	if longest, all, _ := l.run(time.Minute); longest > 17*ms || all < tenMbit*9/10 {
		t.Errorf("after a stall, the queue is %v long, and all send %d B/s", longest, all)
	}
	l.run(cautiousFor)
	if longest, _, _ := l.run(time.Minute); longest < queueing/2 {
		t.Errorf("long after the stall, the queue is only %v long", longest)
	}
}

func TestQueueIsShorterIfAnotherPathStarves(t *testing.T) {
	for _, c := range []struct {
		name    string
		trip    time.Duration // of the other path
		waits   bool          // for a confirmation
		silence time.Duration
		starves bool
	}{
		{"near, before TCP tries again", ms, true, 150 * ms, true},
		{"far, before TCP tries again", 70 * ms, true, 250 * ms, true},
		{"behind a usual queue", ms, true, 2 * queueing, false},
		{"far, while TCP repairs two losses", 70 * ms, true, 175 * ms, false},
		{"idle", ms, false, time.Minute, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			var filler, other Window
			other.Sent(500, 0)
			other.Confirmed(500, 0, c.trip)
			l := link{rate: tenMbit, trip: ms, senders: []*Window{&filler}}
			l.run(2 * time.Minute)
			if c.waits {
				other.Sent(500, l.now-c.silence)
				other.Sent(500, l.now) // more bytes are no progress
			}
			filler.Consider(&other, l.now)
			l.run(time.Second)
			longest, all, _ := l.run(time.Minute)
			if short := longest <= 17*ms; short != c.starves || all < tenMbit*9/10 {
				t.Errorf("the queue is %v long, and carries %d B/s", longest, all)
			}
		})
	}
}

func TestSteadyCopiesDoNotStarve(t *testing.T) {
	var a, b Window
	l := link{rate: tenMbit, trip: ms, senders: []*Window{&a, &b}}
	for range 20 {
		l.run(time.Second)
		a.Consider(&b, l.now)
		b.Consider(&a, l.now)
	}
	if longest, _, _ := l.run(time.Minute); longest < queueing/2 {
		t.Errorf("the queue is only %v long", longest)
	}
}

func TestLostPacketsAreNoQueue(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l := link{rate: 10 * tenMbit, trip: 70 * ms, senders: []*Window{{}}}
	l.loses = func() bool { return random.IntN(200) == 0 } // 1 % there and back
	for _, d := range []time.Duration{15 * time.Second, time.Hour} {
		if _, all, _ := l.run(d); all < 2_500_000 {
			t.Errorf("for %v, a far link with losses carries %d B/s", d, all)
		}
	}
	l.rate = tenMbit
	if longest, _, _ := l.run(5 * time.Second); longest > 550*ms {
		t.Errorf("when the link slows down, the queue is %v long", longest)
	}
	if longest, all, _ := l.run(time.Hour); longest > 250*ms || all < tenMbit*7/10 {
		t.Errorf("on the slow link, the queue is %v long, and carries %d B/s", longest, all)
	}
}

func TestTrickleEarnsNoBurst(t *testing.T) {
	var w Window
	for now := ms; now < 5*time.Second; now += ms {
		w.Sent(500, now)
		w.Confirmed(500, now-ms, now)
	}
	if w.size() != Least {
		t.Errorf("the window has %d bytes", w.size())
	}
}

func TestWindowsShareTheLimit(t *testing.T) {
	w := Window{extra: Most - Least}
	w.Sent(Most/2, 0)
	if alone, shared := w.Piece(0, 0), w.Piece(0, 1); alone == 0 || shared != 0 {
		t.Errorf("with half of the limit on its way, a window allows %d bytes alone, and %d beside another", alone, shared)
	}
}
