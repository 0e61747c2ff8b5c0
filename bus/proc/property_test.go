package proc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/bubble"
	testscope "github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// TestDeliveryGuaranteesHoldUnderFaults injects faults while three nodes talk. Messages must arrive in order, at most
// once, and never for or from an earlier run. Every call must end. A message may be lost only if
// its sender gets an error or a Down.
func TestDeliveryGuaranteesHoldUnderFaults(t *testing.T) {
	runs := 0
	short := testscope.Short(t)
	rapid.Check(t, func(rt *rapid.T) {
		if runs++; runs > 15 && short {
			return // each run sends thousands of messages
		}
		x := trial{
			seed:   rapid.Uint64().Draw(rt, "seed"),
			lose:   rapid.SampledFrom([]int{0, 0, 5, 50}).Draw(rt, "lose"),
			repeat: rapid.SampledFrom([]int{0, 0, 20, 200}).Draw(rt, "repeat"),
			swap:   rapid.SampledFrom([]int{0, 0, 5, 100}).Draw(rt, "reorder"),
			delay:  time.Duration(rapid.IntRange(0, 300).Draw(rt, "delay")) * time.Millisecond,
			pace:   rapid.IntRange(0, len(paces)-1).Draw(rt, "pace"),
			burst:  rapid.SampledFrom([]int{1, 1, 5, 60}).Draw(rt, "burst"),
			events: rapid.SliceOfN(rapid.IntRange(0, 11), 0, 12).Draw(rt, "events"),
		}
		var failures []string
		bubble.Test(t, func(t *testing.T) { failures = x.run(t) })
		if len(failures) > 0 {
			rt.Fatalf("%+v: %d failures, the first: %s", x, len(failures), failures[0])
		}
	})
}

// trial holds the parameters of one randomized test run.
type trial struct {
	seed               uint64
	lose, repeat, swap int
	delay              time.Duration
	pace               int // index in paces
	burst              int // number of messages to send between two pauses
	events             []int
}

// paces lists the batching settings to test: the default, always batching, tiny batches, and one frame
// at a time.
var paces = []pace{
	defaultPace,
	{atOnce: 0, batchSize: 32 << 10, inFlight: position{4096, 512 << 10}, gather: time.Millisecond, ackAfter: position{1, 1}},
	{atOnce: 2, batchSize: 300, inFlight: position{50, 1000}, gather: 50 * time.Millisecond, ackAfter: position{4, 500}},
	{atOnce: 1, batchSize: 1, inFlight: position{1, 1}, gather: time.Second, ackAfter: position{2, 100_000}},
}

// item is the content of a message.
type item struct {
	From, To PID
	N        int
}

// checker records sent and received messages, and checks the delivery guarantees.
type checker struct {
	mu       sync.Mutex
	sent     map[[2]PID]int // number of messages sent, by sender and receiver
	got      map[[2]PID][]int
	down     map[[2]PID]bool
	runs     map[PID]map[node.Name]RunID // for each process, the latest run of each node that it got a message from
	former   map[PID]map[RunID]bool
	calls    int // calls still running
	failures []string
}

func (c *checker) calling() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls
}

func (c *checker) count(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls += n
}

// call asks a receiving process for its PID.
func (c *checker) call(ctx context.Context, self *Self, to Dest) (PID, error) {
	c.count(1)
	defer c.count(-1)
	return Call[PID](ctx, self, to, nil)
}

func (c *checker) failf(format string, args ...any) {
	c.failures = append(c.failures, fmt.Sprintf(format, args...))
}

func (c *checker) received(self *Self, m Msg) {
	it, err := As[item](m.Payload)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch me := self.PID(); {
	case err != nil:
		c.failf("%v: %v", me, err)
	case it.To != me:
		c.failf("%v got what was sent to %v", me, it.To)
	case it.From != m.From:
		c.failf("%v: from %v, which claims to be %v", me, m.From, it.From)
	default:
		pair := [2]PID{it.From, me}
		if list := c.got[pair]; len(list) > 0 && list[len(list)-1] >= it.N {
			c.failf("%v got %d from %v after %d", me, it.N, it.From, list[len(list)-1])
		}
		c.got[pair] = append(c.got[pair], it.N)
		c.heardRun(me, it.From)
	}
}

// heardRun checks that no message from before a node's restart arrives after a message from after the
// restart.
func (c *checker) heardRun(me, from PID) {
	if c.runs[me] == nil {
		c.runs[me], c.former[me] = map[node.Name]RunID{}, map[RunID]bool{}
	}
	if c.former[me][from.RunID] {
		c.failf("%v heard %v after a later run of its node", me, from)
	}
	if last := c.runs[me][from.Node]; last != "" && last != from.RunID {
		c.former[me][last] = true
	}
	c.runs[me][from.Node] = from.RunID
}

func (x trial) run(t *testing.T) []string {
	f := newFabric(t)
	defer f.close()
	f.rng = rand.New(rand.NewPCG(x.seed, 1))
	c := &checker{
		sent: map[[2]PID]int{}, got: map[[2]PID][]int{}, down: map[[2]PID]bool{},
		runs: map[PID]map[node.Name]RunID{}, former: map[PID]map[RunID]bool{},
	}
	stopHeartbeats := f.heartbeats()
	defer stopHeartbeats()
	rng := rand.New(rand.NewPCG(x.seed, 2))
	nodes := []node.Name{n1, n2, n3}
	boot := func(n node.Name) {
		x.populate(f.start(n, f.paced(paces[x.pace])), nodes, c, rand.New(rand.NewPCG(rng.Uint64(), 3)))
	}
	for _, n := range nodes {
		boot(n)
	}
	f.setFaults(faults{lose: x.lose, repeat: x.repeat, reorder: x.swap, delay: x.delay})
	for _, e := range x.events {
		time.Sleep(time.Duration(rng.IntN(2000)) * time.Millisecond)
		n, other := nodes[e%3], nodes[(e+1)%3]
		switch e / 3 {
		case 0:
			f.kill(n)
			boot(n)
		case 1:
			f.cut(n, other, true)
		case 2:
			f.cut(n, other, false)
		case 3:
			f.mu.Lock()
			s := f.ports[n].s
			f.mu.Unlock()
			s.Disconnect(other)
		}
	}
	time.Sleep(5 * time.Second)
	f.setFaults(faults{})
	for i, n := range nodes {
		f.cut(n, nodes[(i+1)%3], false)
	}
	time.Sleep(30 * time.Second)
	wait.Within(time.Minute, func() bool { return c.calling() == 0 })
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.calls > 0 {
		c.failf("%d calls have not ended", c.calls)
	}
	x.checkLosses(f, c)
	return c.failures
}

func (x trial) checkLosses(f *fabric, c *checker) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for pair, n := range c.sent {
		from, to := f.ports[pair[0].Node], f.ports[pair[1].Node]
		if from == nil || from.s.RunID() != pair[0].RunID || to == nil || to.s.RunID() != pair[1].RunID {
			continue // the sender or the receiver was killed
		}
		if got := len(c.got[pair]); !c.down[pair] && got != n {
			c.failf("%v sent %d to %v, %d arrived, and no Down came", pair[0], n, pair[1], got)
		}
	}
}

// populate starts a receiving process on s, and processes that send to each of the nodes.
func (x trial) populate(s *System, nodes []node.Name, c *checker, rng *rand.Rand) {
	_, _ = s.Go(func(ctx context.Context, self *Self) error {
		if err := self.Register("sink"); err != nil {
			return err
		}
		for {
			m, err := self.Receive(ctx)
			if err != nil {
				return err
			}
			switch m := m.(type) {
			case *Request:
				m.Reply(self.PID())
			case Msg:
				c.received(self, m)
			}
		}
	})
	for _, n := range nodes {
		if n == s.Node() {
			continue
		}
		seed := rng.Uint64()
		_, _ = s.Go(func(ctx context.Context, self *Self) error {
			rng := rand.New(rand.NewPCG(seed, 4))
			for ctx.Err() == nil && time.Since(bubbleStart) < talking {
				x.talk(ctx, self, n, c, rng)
				bus.Sleep(ctx, 200*time.Millisecond)
			}
			return sleeper(ctx, self)
		})
	}
}

// talking is how long the senders keep sending. Every trial lasts longer than this.
const talking = 25 * time.Second

// bubbleStart is the start time of the fake clock of synctest.
var bubbleStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// talk monitors the receiving process of node n, and sends to it until a Down arrives or the time is
// up.
func (x trial) talk(ctx context.Context, self *Self, n node.Name, c *checker, rng *rand.Rand) {
	sink, err := c.call(ctx, self, Name{"sink", n})
	if err != nil {
		return
	}
	pair := [2]PID{self.PID(), sink}
	ref := self.Monitor(ctx, sink)
	for i := 0; i < 200 && time.Since(bubbleStart) < talking; i++ {
		if ctx.Err() != nil {
			return
		}
		short, cancel := context.WithTimeout(ctx, time.Millisecond)
		m, err := self.ReceiveIf(short, func(m Message) bool { d, ok := m.(Down); return ok && d.Ref == ref })
		cancel()
		if err == nil {
			if d := m.(Down); d.Target != Dest(sink) {
				c.mu.Lock()
				c.failf("down of %v, expected %v", d.Target, sink)
				c.mu.Unlock()
			}
			c.mu.Lock()
			c.down[pair] = true
			c.mu.Unlock()
			return
		}
		c.mu.Lock()
		number := c.sent[pair] + 1
		c.mu.Unlock()
		err = self.Send(ctx, sink, item{self.PID(), sink, number})
		c.mu.Lock()
		if err == nil {
			c.sent[pair] = number
		} else if !errors.Is(err, ErrNoConnection) && !errors.Is(err, ErrClosed) && ctx.Err() == nil {
			c.failf("send: %v", err)
		} else {
			c.sent[pair] = number // the message may have arrived despite the error
			c.down[pair] = true
		}
		c.mu.Unlock()
		if rng.IntN(20) == 0 {
			_, _ = c.call(ctx, self, sink)
		}
		if number%x.burst == 0 {
			// Sleep with ctx, so that the pause ends when the process ends. After a slow send and a
			// slow call, the pause may begin near the end of the test.
			bus.Sleep(ctx, time.Duration(x.burst*rng.IntN(150))*time.Millisecond)
		}
	}
	self.Demonitor(ref)
	// Without the monitor, no Down reports that the last messages were lost. Tell the checker to allow
	// that loss.
	c.mu.Lock()
	c.down[pair] = true
	c.mu.Unlock()
}
