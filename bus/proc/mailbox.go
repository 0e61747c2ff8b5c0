package proc

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
)

// Message is a Msg, *Request, Down, ExitSignal, NodeUp, NodeDown, Joined or Left.
type Message interface{ isMessage() }

func (Msg) isMessage()        {}
func (*Request) isMessage()   {}
func (Down) isMessage()       {}
func (ExitSignal) isMessage() {}
func (NodeUp) isMessage()     {}
func (NodeDown) isMessage()   {}
func (Joined) isMessage()     {}
func (Left) isMessage()       {}

// Mailbox sets the limits of a mailbox. The limits apply only to Msg and *Request. Other messages are
// never dropped, because the process has asked for them.
type Mailbox struct {
	Messages int // default 10 000
	Bytes    int // total size of the payloads; default 64 MiB
	Full     Full
}

const (
	mailboxMessages = 10_000
	mailboxBytes    = 64 << 20
)

// Full says what a full mailbox does with a new message.
type Full byte

// Policies of a full mailbox. A call that is dropped fails with ErrMailboxFull.
const (
	FullDropNew Full = iota // drop and count the new message
	FullDropOld             // drop and count the oldest message
	FullExit                // end the process with the reason MailboxFull
)

// mailbox is a queue with one reader.
type mailbox struct {
	limit Mailbox
	wake  chan struct{} // signals that a message may have arrived

	mu           sync.Mutex
	queue        []letter // queue[head:] are the unread messages
	head         int
	lastID       uint64
	count, bytes int       // totals of the messages to which the limits apply
	idleSince    time.Time // since when senders have waited without the reader taking a message
	stuck        bool      // the reader was idle for idleMax
}

type letter struct {
	Message
	id uint64
}

func newMailbox(limit Mailbox) *mailbox {
	limit.Messages = cmp.Or(max(limit.Messages, 0), mailboxMessages)
	limit.Bytes = cmp.Or(max(limit.Bytes, 0), mailboxBytes)
	return &mailbox{limit: limit, wake: make(chan struct{}, 1)}
}

// sizeOf returns how much m counts towards the limits.
func sizeOf(m Message) (count, bytes int) {
	switch m := m.(type) {
	case Msg:
		return 1, len(m.Data)
	case *Request:
		return 1, len(m.Data)
	}
	return 0, 0
}

// put adds m. If the mailbox is full, it drops m or older messages.
func (b *mailbox) put(m Message) (dropped []Message, crowded bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	count, bytes := sizeOf(m)
	for count > 0 && b.count > 0 && (b.count >= b.limit.Messages || b.bytes+bytes > b.limit.Bytes) {
		if b.limit.Full != FullDropOld {
			return []Message{m}, b.crowded()
		}
		oldest := slices.IndexFunc(b.queue[b.head:], func(l letter) bool { n, _ := sizeOf(l.Message); return n > 0 })
		dropped = append(dropped, b.remove(b.head+oldest))
	}
	if b.head*2 > len(b.queue) {
		b.queue, b.head = slices.Delete(b.queue, 0, b.head), 0
	}
	b.lastID++
	b.queue = append(b.queue, letter{m, b.lastID})
	b.count, b.bytes = b.count+count, b.bytes+bytes
	async.Offer(b.wake, struct{}{})
	return dropped, b.crowded()
}

func (b *mailbox) remove(i int) Message {
	m := b.queue[i].Message
	count, bytes := sizeOf(m)
	b.count, b.bytes = b.count-count, b.bytes-bytes
	if i == b.head {
		b.queue[i] = letter{}
		b.head++
	} else {
		b.queue = slices.Delete(b.queue, i, i+1)
	}
	return m
}

// take removes the oldest message that matches, or returns nil. If match() is nil, every message
// matches. The search begins at the message with the id *next, and advances *next. So a repeated search
// skips the messages that it has seen already.
func (b *mailbox) take(match func(Message) bool, next *uint64) Message {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := b.index(*next); i < len(b.queue); i = b.index(*next) {
		l := b.queue[i]
		*next = l.id + 1
		if match != nil && !b.matches(match, l.Message) {
			continue
		}
		if i = b.index(l.id); i < len(b.queue) && b.queue[i].id == l.id { // match() ran without the lock
			b.idleSince, b.stuck = time.Time{}, false
			return b.remove(i)
		}
	}
	return nil
}

// matches calls match() without the lock, because match() may send messages.
func (b *mailbox) matches(match func(Message) bool, m Message) bool {
	b.mu.Unlock()
	defer b.mu.Lock()
	return match(m)
}

// index returns the index of the first letter with at least this id.
func (b *mailbox) index(id uint64) int {
	waiting := b.queue[b.head:]
	if len(waiting) == 0 || waiting[0].id >= id {
		return b.head
	}
	i, _ := slices.BinarySearchFunc(waiting, id, func(l letter, id uint64) int { return cmp.Compare(l.id, id) })
	return b.head + i
}

func (b *mailbox) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue, b.head, b.count, b.bytes = nil, 0, 0, 0
}

// idleMax is how long senders are slowed down for a process that has stopped reading its mailbox. The
// time is short, because the same connection carries the messages for all other processes.
const idleMax = 50 * time.Millisecond

// crowded reports whether senders should wait: the mailbox is half full, and its process is still
// reading.
func (b *mailbox) crowded() bool {
	return !b.stuck && (2*b.count > b.limit.Messages || 2*b.bytes > b.limit.Bytes)
}

func (b *mailbox) isCrowded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.crowded()
}

// waitForReader waits until the mailbox is no longer crowded, or until the timeout has passed.
func (b *mailbox) waitForReader(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for b.isCrowded() && bus.Sleep(ctx, time.Millisecond) {
		b.mu.Lock()
		b.idleSince = cmp.Or(b.idleSince, time.Now())
		b.stuck = time.Since(b.idleSince) > idleMax
		b.mu.Unlock()
	}
}
