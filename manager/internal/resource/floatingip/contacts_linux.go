package floatingip

import (
	"cmp"
	"net/netip"
	"slices"
)

const (
	silentRounds = 3  // this many rounds without an answer are silence. A node that gets no CPU time counts no rounds
	eagerRounds  = 20 // after this many, the node asks only one neighbour in a round
	refreshEvery = 8  // rounds; while other nodes answer, the node looks at its neighbours only this often
	questionsMax = 4  // in a round. Switches may shut a port that sends too many ARP packets
	contactsMax  = 16
)

// contacts knows who may answer on one interface, whom to ask next, and whether anybody answers. It does no I/O.
// Its times are numbers of rounds, which begin at 1.
type contacts struct {
	round               int
	answerAt, nodeAt    int // the last answer of anybody, and of another node
	hadNode, hadARouter bool
	known               []contact
}

type contact struct {
	ip                        netip.Addr
	router                    bool
	seenAt, askedAt, answerAt int
	misses                    int // questions since the last answer
}

// rank is lower for a neighbour that is more likely to answer.
func (n contact) rank() int {
	switch {
	case n.misses >= silentRounds:
		return 3
	case n.router:
		return 0
	case n.answerAt > 0:
		return 1
	}
	return 2
}

func (c *contacts) sort() {
	slices.SortStableFunc(c.known, func(a, b contact) int {
		if a.rank() == 1 && b.rank() == 1 {
			return b.answerAt - a.answerAt
		}
		return cmp.Or(a.rank()-b.rank(), a.askedAt-b.askedAt, b.seenAt-a.seenAt)
	})
}

func (c *contacts) find(ip netip.Addr) *contact {
	if i := slices.IndexFunc(c.known, func(n contact) bool { return n.ip == ip }); i >= 0 {
		return &c.known[i]
	}
	return nil
}

// add notes a neighbour. If there is no room, hearsay replaces only a neighbour that does not answer.
func (c *contacts) add(n contact) {
	if old := c.find(n.ip); old != nil {
		old.router, old.seenAt = old.router || n.router, max(old.seenAt, n.seenAt)
		return
	}
	if c.sort(); len(c.known) < contactsMax {
		c.known = append(c.known, n)
	} else if last := &c.known[contactsMax-1]; n.router || n.seenAt > 0 || last.misses >= silentRounds {
		*last = n
	}
}

// needsNeighbours reports whether the present round has questions.
func (c *contacts) needsNeighbours() bool { return c.nodeAt < c.round-1 || c.round%refreshEvery == 1 }

// toAsk returns the neighbours that get a question in the present round.
func (c *contacts) toAsk() (ips []netip.Addr) {
	count := questionsMax
	if c.answerAt > 0 && c.answerAt >= c.round-1 || c.round-c.answerAt > eagerRounds {
		count = 1
	}
	c.sort()
	for i := range min(count, len(c.known)) {
		n := &c.known[i]
		n.askedAt, n.misses, ips = c.round, n.misses+1, append(ips, n.ip)
	}
	return ips
}

// awaits reports whether a question to the neighbour is open. Only an answer to a question proves both directions.
func (c *contacts) awaits(ip netip.Addr) bool {
	n := c.find(ip)
	return n != nil && n.misses > 0 && c.round-n.askedAt < silentRounds
}

func (c *contacts) neighbourAnswered(ip netip.Addr) {
	n := c.find(ip)
	n.answerAt, n.misses = c.round, 0
	c.answerAt, c.hadARouter = c.round, c.hadARouter || n.router
}

func (c *contacts) nodeAnswered() { c.answerAt, c.nodeAt, c.hadNode = c.round, c.round, true }

func (c *contacts) answers() bool { return c.answerAt > 0 && c.round-c.answerAt <= silentRounds }

// worthTelling returns the neighbours that this node has seen itself, and that may still be there.
func (c *contacts) worthTelling() (ips []netip.Addr) {
	for _, n := range c.known {
		if n.seenAt+n.answerAt > 0 && n.misses < silentRounds {
			ips = append(ips, n.ip)
		}
	}
	return ips
}
