package proc

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Message is a message in a mailbox: a Msg, *Request, Down, ExitSignal, NodeUp, NodeDown, Joined or
// Left.
type Message interface{ isMessage() }

// Msg is a message that was sent with Send. From is zero if the sender is not a process.
type Msg struct {
	From PID
	Payload
}

func (Msg) isMessage() {}

// Full says what a full mailbox does with a new message. Messages of the system itself (Down,
// ExitSignal and so on) always fit: a process gets only those that it has asked for.
type Full byte

// Policies of a full mailbox. A call that is dropped fails with ErrMailboxFull.
const (
	FullDropNew Full = iota // drop and count the new message
	FullDropOld             // drop and count the oldest message
	FullExit                // end the process with the reason MailboxFull
)

// Mailbox sets the limits of a mailbox. Zero means the default.
type Mailbox struct {
	Messages int // default 10 000
	Bytes    int // total size of the payloads; default 64 MiB
	Full     Full
}

const (
	mailboxMessages = 10_000
	mailboxBytes    = 64 << 20
)

func (m Mailbox) orDefault() Mailbox {
	if m.Messages <= 0 {
		m.Messages = mailboxMessages
	}
	if m.Bytes <= 0 {
		m.Bytes = mailboxBytes
	}
	return m
}

// mailbox is a queue with one reader.
type mailbox struct {
	limit Mailbox
	wake  chan struct{} // has a value when a new message may be there

	mu      sync.Mutex
	closed  bool
	queue   []letter // waiting messages, from index head on
	head    int
	last    uint64               // id of the last letter
	count   int                  // messages that count towards the limit
	bytes   int                  // size of these messages
	owed    map[callKey]struct{} // requests without an answer
	dropped *atomic.Uint64       // dropped messages of all mailboxes in the system

	read    uint64      // number of messages that the reader has taken
	stuck   bool        // the reader has taken nothing for readerMax
	crowded atomic.Bool // more than half full, and the reader is not stuck; see conn.hold
}

// letter is a message in a mailbox.
type letter struct {
	Message
	id     uint64
	size   int
	counts bool // counts towards the limit; see Full
}

func newMailbox(limit Mailbox, dropped *atomic.Uint64) *mailbox {
	return &mailbox{limit: limit.orDefault(), wake: make(chan struct{}, 1), owed: map[callKey]struct{}{}, dropped: dropped}
}

func (b *mailbox) letter(m Message) letter {
	b.last++
	l := letter{Message: m, id: b.last}
	switch m := m.(type) {
	case Msg:
		l.size, l.counts = len(m.Data), true
	case *Request:
		l.size, l.counts = len(m.Data), true
	}
	return l
}

// putResult is the result of adding a message.
type putResult byte

const (
	putOK     putResult = iota
	putFull             // dropped
	putExit             // dropped, and the process must end
	putClosed           // the process has ended
)

// put adds m. It returns the requests that were dropped to make room; the caller must answer them
// with an error.
func (b *mailbox) put(m Message) (putResult, []callKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return putClosed, nil
	}
	l := b.letter(m)
	var evicted []callKey
	for b.full(l) {
		if b.limit.Full == FullDropOld && b.dropOldest(&evicted) {
			continue
		}
		b.dropped.Add(1)
		if b.limit.Full == FullExit {
			return putExit, evicted
		}
		return putFull, evicted
	}
	b.add(l)
	select {
	case b.wake <- struct{}{}:
	default:
	}
	return putOK, evicted
}

// owe stores a call that the result of the process will answer.
func (b *mailbox) owe(key callKey) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.owed[key] = struct{}{}
}

func (b *mailbox) full(l letter) bool {
	return l.counts && (b.count >= b.limit.Messages || b.bytes+l.size > b.limit.Bytes && b.count > 0)
}

func (b *mailbox) add(l letter) {
	if l.counts {
		b.count++
		b.bytes += l.size
	}
	if r, ok := l.Message.(*Request); ok {
		b.owed[r.key] = struct{}{}
	}
	if b.head > 32 && b.head*2 > len(b.queue) {
		n := copy(b.queue, b.queue[b.head:])
		clear(b.queue[n:])
		b.queue, b.head = b.queue[:n], 0
	}
	b.queue = append(b.queue, l)
	b.updateCrowded()
}

func (b *mailbox) updateCrowded() {
	b.crowded.Store(!b.closed && !b.stuck && (2*b.count > b.limit.Messages || 2*b.bytes > b.limit.Bytes))
}

// readerMax is how long a reader may take nothing. After that, senders no longer wait for it.
const readerMax = 50 * time.Millisecond

// waitUncrowded waits until the mailbox is not crowded, the reader is stuck, or most has passed.
func (b *mailbox) waitUncrowded(ctx context.Context, most time.Duration) {
	begun := time.Now()
	last, lastAt := uint64(0), begun
	for b.crowded.Load() && time.Since(begun) < most && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
		b.mu.Lock()
		switch {
		case b.read != last:
			last, lastAt = b.read, time.Now()
		case time.Since(lastAt) > readerMax:
			b.stuck = true
			b.updateCrowded()
		}
		b.mu.Unlock()
	}
}

// dropOldest removes the oldest message that counts towards the limit.
func (b *mailbox) dropOldest(evicted *[]callKey) bool {
	for i := b.head; i < len(b.queue); i++ {
		if !b.queue[i].counts {
			continue
		}
		b.dropped.Add(1)
		if r, ok := b.take(i).(*Request); ok {
			if _, owed := b.owed[r.key]; owed {
				delete(b.owed, r.key)
				*evicted = append(*evicted, r.key)
			}
		}
		return true
	}
	return false
}

// hand gives the letter at index i to the reader.
func (b *mailbox) hand(i int) Message {
	m := b.take(i)
	b.read++
	b.stuck = false
	b.updateCrowded()
	return m
}

// take removes the letter at index i.
func (b *mailbox) take(i int) Message {
	l := b.queue[i]
	if l.counts {
		b.count--
		b.bytes -= l.size
	}
	if i == b.head {
		b.queue[i] = letter{}
		b.head++
	} else {
		copy(b.queue[i:], b.queue[i+1:])
		b.queue[len(b.queue)-1] = letter{}
		b.queue = b.queue[:len(b.queue)-1]
	}
	if b.head == len(b.queue) {
		b.queue, b.head = b.queue[:0], 0
	}
	return l.Message
}

// pick removes and returns the first message that matches. It waits for one if necessary. A nil
// match matches every message.
func (b *mailbox) pick(ctx context.Context, match func(Message) bool) (Message, error) {
	var after uint64 // letters up to this id were checked and don't match
	for {
		m := b.tryPick(match, &after)
		if m != nil {
			return m, nil
		}
		select {
		case <-b.wake:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (b *mailbox) tryPick(match func(Message) bool, after *uint64) Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	if match == nil {
		if b.head == len(b.queue) {
			return nil
		}
		return b.hand(b.head)
	}
	for i := b.head; i < len(b.queue); i++ {
		l := b.queue[i]
		if l.id <= *after {
			continue
		}
		*after = l.id
		if b.matches(match, l) {
			// The queue may have changed while match ran without the lock. So look for the letter
			// again.
			for j := b.head; j < len(b.queue); j++ {
				if b.queue[j].id == l.id {
					return b.hand(j)
				}
			}
		}
		i = b.before(*after)
	}
	return nil
}

// matches calls match without the lock, because match may use the mailbox.
func (b *mailbox) matches(match func(Message) bool, l letter) bool {
	b.mu.Unlock()
	defer b.mu.Lock()
	return match(l.Message)
}

// before returns the index of the last letter whose id is at most id.
func (b *mailbox) before(id uint64) int {
	n, _ := slices.BinarySearchFunc(b.queue[b.head:], id+1, func(l letter, id uint64) int { return cmp.Compare(l.id, id) })
	return b.head + n - 1
}

// close refuses new messages and returns the requests that will never be answered.
func (b *mailbox) close() []callKey {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	owed := slices.Collect(maps.Keys(b.owed))
	clear(b.owed)
	b.queue, b.head, b.count, b.bytes = nil, 0, 0, 0
	b.updateCrowded()
	return owed
}

// claimAnswer reports whether the call key still needs an answer. Only the first call for a key
// returns true.
func (b *mailbox) claimAnswer(key callKey) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, owed := b.owed[key]
	delete(b.owed, key)
	return owed
}
