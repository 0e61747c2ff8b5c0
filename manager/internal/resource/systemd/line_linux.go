package systemd

// systemd's private socket works without D-Bus. But systemd sends each signal to each connection there, whether it has
// subscribed or not, so its work grows with units times connections. A process therefore has at most one connection, and only
// while it asks. The stand-ins of a machine also take turns.

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	wire "github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// line is one connection, which all callers in this process share.
type line struct {
	users  int // guarded by exchange.mu
	hangUp context.CancelFunc
	inTurn chan struct{}   // closed when the wait for a turn is over
	dialed <-chan struct{} // then bus or err is set
	bus    *wire.Conn
	err    error
}

func (l *line) isBroken() bool { return async.Closed(l.dialed) && (l.err != nil || !l.bus.Connected()) }

// exchange has the present line.
type exchange struct {
	socket     string
	takesTurns bool

	mu   sync.Mutex
	line *line
}

var private = &exchange{socket: "/run/systemd/private"}

// pickUp returns at once. Give the result to putDown.
func (e *exchange) pickUp() *line {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.line == nil || e.line.users == 0 || e.line.isBroken() {
		ctx, cancel := context.WithCancel(context.Background())
		l := &line{hangUp: cancel, inTurn: make(chan struct{})}
		l.dialed = async.Go(func() {
			if e.takesTurns {
				awaitTurn(ctx, turnPath)
			}
			close(l.inTurn)
			l.bus, l.err = e.dial(ctx)
		})
		e.line = l
	}
	e.line.users++
	return e.line
}

func (e *exchange) putDown(l *line) {
	e.mu.Lock()
	defer e.mu.Unlock()
	l.users--
	if l.users == 0 {
		l.hangUp()
	}
}

// dial returns a connection that has answered. It ends with ctx.
func (e *exchange) dial(ctx context.Context) (*wire.Conn, error) {
	raw, err := new(net.Dialer).DialContext(ctx, "unix", e.socket)
	if err != nil {
		return nil, err
	}
	hangUp := func() { _ = raw.Close() }
	context.AfterFunc(ctx, hangUp)
	defer time.AfterFunc(WorkMax/2, hangUp).Stop()
	bus, err := wire.NewConn(&withoutSignals{Conn: raw, in: bufio.NewReader(raw)}, wire.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := bus.Auth([]wire.Auth{wire.AuthExternal(strconv.Itoa(os.Getuid()))}); err != nil {
		return nil, err
	}
	return bus, awaitAnswer(ctx, bus)
}

// awaitAnswer repeats a ping. If systemd reads the first message together with the end of the login, it leaves that message
// alone until the next one arrives.
func awaitAnswer(ctx context.Context, bus *wire.Conn) error {
	for patience := time.Millisecond; ; patience = min(2*patience, time.Second) {
		ping := bus.Object(busName, managerPath).GoWithContext(ctx, "org.freedesktop.DBus.Peer.Ping", 0, nil)
		select {
		case <-ping.Done:
			return ping.Err
		case <-time.After(patience):
		}
	}
}

const (
	turnFile  File = ".turn"
	turns          = 4
	turnMax        = WorkMax / 4 // a stopped stand-in must not hold up the others, and a stop must keep most of its timeout
	turnRetry      = time.Second // the same for those that have queued behind it, while other turns are free
)

func turnPath(n int) string { return turnFile.Of(strconv.Itoa(n)) }

// awaitTurn locks one of a few files until ctx ends. A turn only saves work, so no failure matters.
func awaitTurn(ctx context.Context, path func(n int) string) {
	var queued <-chan struct{}
	inLine, leaveLine := context.WithCancel(ctx)
	for begin := time.Now(); time.Since(begin) < turnMax && ctx.Err() == nil && !takeFreeTurn(ctx, path); {
		if queued == nil {
			queued = queueForTurn(inLine, path(rand.N(turns)))
		}
		if async.ReceiveWithin(ctx, queued, turnRetry) {
			context.AfterFunc(ctx, leaveLine)
			return
		}
	}
	leaveLine()
}

// takeFreeTurn is false only if others have all turns.
func takeFreeTurn(ctx context.Context, path func(n int) string) bool {
	for n := range turns {
		if err := lockUntil(ctx, path(n), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			return true
		}
	}
	return false
}

// isQueued keeps threads from piling up behind a stopped stand-in, because nothing can break off the wait for a lock.
var isQueued atomic.Bool

// queueForTurn sleeps in the kernel, and closes the result when it has the turn. The result is nil while an earlier call sleeps.
func queueForTurn(ctx context.Context, path string) <-chan struct{} {
	if isQueued.Swap(true) {
		return nil
	}
	return async.Go(func() {
		defer isQueued.Store(false)
		_ = lockUntil(ctx, path, unix.LOCK_EX)
	})
}

// lockUntil unlocks the file when ctx ends, or at once if it has ended.
func lockUntil(ctx context.Context, path string, how int) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return err
	}
	if err := unix.Flock(int(file.Fd()), how); err != nil {
		_ = file.Close()
		return err
	}
	context.AfterFunc(ctx, func() { _ = file.Close() })
	return nil
}

// RemoveFilesDir removes FilesDir, unless a unit or a project has files there.
func RemoveFilesDir() {
	for n := range turns {
		_ = os.Remove(turnPath(n))
	}
	_ = os.Remove(FilesDir)
}

// withoutSignals drops signals before the library decodes them.
type withoutSignals struct {
	net.Conn
	in       *bufio.Reader
	loggedIn atomic.Bool
	left     int // bytes of the present message
}

func (c *withoutSignals) Write(p []byte) (int, error) {
	if string(p) == "BEGIN\r\n" {
		c.loggedIn.Store(true)
	}
	_ = c.SetWriteDeadline(time.Now().Add(AnswerMax)) // the library's writes ignore their context
	n, err := c.Conn.Write(p)
	if err != nil {
		_ = c.Close()
	}
	return n, err
}

func (c *withoutSignals) Read(p []byte) (int, error) {
	if !c.loggedIn.Load() {
		return c.in.Read(p)
	}
	for c.left == 0 {
		head, err := c.in.Peek(headSize)
		if err != nil {
			return 0, err
		}
		if wire.Type(head[1]) != wire.TypeSignal {
			c.left = messageSize(head)
		} else if _, err := c.in.Discard(messageSize(head)); err != nil {
			return 0, err
		}
	}
	n, err := io.ReadFull(c.in, p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

// headSize is the fixed part of a message. It has the lengths of the body and of the header's fields.
const headSize = 16

// messageSize relies on systemd's byte order being that of the machine.
func messageSize(head []byte) int {
	body, fields := binary.NativeEndian.Uint32(head[4:]), binary.NativeEndian.Uint32(head[12:])
	return headSize + (int(fields)+7)/8*8 + int(body)
}
