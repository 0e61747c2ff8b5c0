package cutoff

// Does the watcher tell a series of pauses from a cut? These tests run it in virtual time, on a model of the network.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/fence/harm"
	"github.com/regent/regent/tests/kit/bubble"
)

const (
	ms    = time.Millisecond
	never = time.Hour

	redial    = 400 * ms // as in package link
	loginTime = 50 * ms
)

// network is what a node sees after the freeze. All times count from there.
type network struct {
	// phases are the lengths of a pause, a gap, a pause and so on. After them the network stays up.
	phases []time.Duration
	// cut silences the servers for ever.
	cut bool
	// firewall lets no machine reply. Only the packets of the client show that the network works.
	firewall bool
	// clientEvery is the time between the client's packets.
	clientEvery time.Duration
	// firstARP is when the kernel asks for the lost address of the servers, and then each second. With 0 it knows the address.
	firstARP time.Duration

	froze time.Time
}

func (n *network) String() string {
	return fmt.Sprintf("pauses and gaps of %v, firewall %v, client every %v, first ARP at %v",
		n.phases, n.firewall, n.clientEvery, n.firstARP)
}

func (n *network) now() time.Duration { return time.Since(n.froze) }

func (n *network) end() (sum time.Duration) {
	for _, length := range n.phases {
		sum += length
	}
	return sum
}

func (n *network) isUp(at time.Duration) bool {
	for i, length := range n.phases {
		if at < length {
			return i%2 == 1
		}
		at -= length
	}
	return true
}

func (n *network) askMachines(ctx context.Context, _ []*frozenApp, insist bool) harm.Answer {
	const step = 100 * ms // first comes the ping, and then the handshake
	for waited := 0 * ms; waited < harm.MachinesMax; waited += step {
		asks := waited <= step || insist
		if asks && !n.firewall && n.isUp(n.now()) {
			return harm.Replied
		}
		async.Sleep(ctx, step)
	}
	now := n.now()
	for sent := now.Truncate(n.clientEvery); sent > 0 && now-sent < harm.FreshAfter(now); sent -= n.clientEvery {
		if n.isUp(sent) {
			return harm.Overheard
		}
	}
	return harm.Silent
}

func (*network) AllOnThisMachine() bool { return false }

// serversFound returns when ARP has its answer.
func (n *network) serversFound() time.Duration {
	at := n.firstARP
	for at > 0 && !n.isUp(at) {
		at += time.Second
	}
	return at
}

// loginEnds returns never if a pause swallows the SYN and its repetition, or interrupts the login.
func (n *network) loginEnds(dialed time.Duration) time.Duration {
	for _, sent := range []time.Duration{dialed, dialed + time.Second} {
		sent = max(sent, n.serversFound()) // the kernel keeps the packet meanwhile
		if n.isUp(sent) && n.isUp(sent+loginTime) {
			return sent + loginTime
		}
	}
	return never
}

func (n *network) EnoughAnswer(ctx context.Context) bool {
	first := never
	for dialed := n.now(); dialed < first && !n.cut; dialed += redial {
		first = min(first, n.loginEnds(dialed))
	}
	return async.Sleep(ctx, first-n.now())
}

// firstReport returns never if no report comes until some time after the last pause.
func (n *network) firstReport(ctx context.Context, patience time.Duration) time.Duration {
	n.froze = time.Now()
	w := New(n)
	w.askMachines = n.askMachines
	app := &frozenApp{cutOff: make(chan struct{}, 1)}
	w.add(app)
	defer w.remove(app)
	ctx, cancel := context.WithTimeout(ctx, n.end()+patience)
	defer cancel()
	if async.Receive(ctx, app.cutOff) {
		return n.now()
	}
	return never
}

// lengths returns a range of milliseconds.
func lengths(from, to, step time.Duration) (all []time.Duration) {
	for length := from; length <= to; length += step {
		all = append(all, length*ms)
	}
	return all
}

// series returns each way to pick one length for each phase.
func series(phases ...[]time.Duration) (all [][]time.Duration) {
	if len(phases) == 0 {
		return [][]time.Duration{nil}
	}
	for _, rest := range series(phases[1:]...) {
		for _, length := range phases[0] {
			all = append(all, append([]time.Duration{length}, rest...))
		}
	}
	return all
}

func TestPausesInARowAreNoCut(t *testing.T) {
	first := lengths(1000, 1400, 100) // each position between two questions
	two := series(first, lengths(100, 1500, 200), lengths(100, 4000, 150))
	// A pause between two questions can't be seen. The wait has room for one of those, but not for two.
	gaps, visible := lengths(100, 900, 400), lengths(650, 3050, 600)
	three := series(first, gaps, visible, gaps, visible)
	// Behind a firewall, a pause shows only when the client's packets are no longer fresh.
	long := lengths(1500, 3000, 500)
	threeLong := series(first, gaps, long, gaps, long)
	twoLong := series(first, lengths(100, 1500, 200), lengths(1500, 4000, 250))
	for name, c := range map[string]struct {
		series   [][]time.Duration
		firewall bool
		firstARP []time.Duration
	}{
		"one":                         {series(lengths(100, 9000, 100)), false, lengths(0, 900, 100)},
		"one, behind a firewall":      {series(lengths(100, 9000, 100)), true, lengths(0, 900, 100)},
		"two":                         {two, false, lengths(0, 990, 330)},
		"two, behind a firewall":      {two, true, []time.Duration{0}},
		"two long, behind a firewall": {twoLong, true, lengths(330, 990, 330)},
		"three":                       {three, false, lengths(0, 990, 330)},
		"three, behind a firewall":    {threeLong, true, lengths(0, 990, 330)},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				for _, phases := range c.series {
					for _, firstARP := range c.firstARP {
						n := &network{phases: phases, firewall: c.firewall, clientEvery: 50 * ms, firstARP: firstARP}
						if at := n.firstReport(t.Context(), 4*time.Second); at != never {
							t.Fatalf("%v: a report after %v", n, at)
						}
					}
				}
			})
		})
	}
}

func TestACutIsReportedInTime(t *testing.T) {
	atOnce := series()
	afterAPause := series(lengths(100, 3000, 100))
	afterTwo := series(lengths(1000, 1400, 100), lengths(100, 1500, 200), lengths(100, 4000, 300))
	for name, c := range map[string]struct {
		series      [][]time.Duration
		firewall    bool
		clientEvery time.Duration
		limit       time.Duration // from the freeze, or from the end of the last pause
	}{
		"no client":                      {atOnce, false, never, 2500 * ms},
		"a busy client":                  {atOnce, false, 50 * ms, 2500 * ms},
		"after a pause":                  {afterAPause, false, 50 * ms, 3000 * ms},
		"after two pauses":               {afterTwo, false, 50 * ms, 3000 * ms},
		"a firewall":                     {atOnce, true, 500 * ms, 2500 * ms},
		"a firewall and a slow client":   {atOnce, true, 1000 * ms, 3000 * ms},
		"a firewall, after two pauses":   {afterTwo, true, 50 * ms, 3000 * ms},
		"a firewall and a rare client":   {atOnce, true, 2 * time.Second, 10 * time.Second},
		"a firewall and a very rare one": {atOnce, true, 10 * time.Second, 42 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				for _, phases := range c.series {
					n := &network{phases: phases, cut: true, firewall: c.firewall, clientEvery: c.clientEvery}
					if at := n.firstReport(t.Context(), time.Minute); at > n.end()+c.limit {
						t.Fatalf("%v: the report comes after %v", n, at)
					}
				}
			})
		})
	}
}
