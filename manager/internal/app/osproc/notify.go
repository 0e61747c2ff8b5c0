package osproc

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

const (
	messageReady = "READY=1"
	messageAlive = "WATCHDOG=1"
)

// notifySocket receives the messages that programs send to systemd (sd_notify). Each instance has its
// own socket, and only the app's user can write to it.
type notifySocket struct {
	dir      string
	conn     *net.UnixConn
	received map[string]chan struct{} // one channel per message; holds a value until a check has seen the message
	excerpts Excerpts
	closing  *atomic.Int32 // counts the app's sockets that are not closed yet, although their instance has ended
}

// unclosedSocketsMax limits the sockets of one app that can't be closed. Each costs the node a thread.
const unclosedSocketsMax = 16

var errSocketsHang = errors.New("can't close the notify sockets of earlier instances: they have sent file descriptors that block. Restart the node")

func newNotifySocket(closing *atomic.Int32) *notifySocket {
	received := map[string]chan struct{}{messageReady: make(chan struct{}, 1), messageAlive: make(chan struct{}, 1)}
	return &notifySocket{received: received, closing: closing}
}

func (n *notifySocket) open(parent string, id identity, i *run.Instance) (err error) {
	if n.closing.Load() >= unclosedSocketsMax {
		return errSocketsHang
	}
	const pathMax = 103 // longest socket path that works on every OS
	prefix := "notify-"
	if len(parent+"/notify-4294967295/s") > pathMax {
		parent, prefix = filepath.Split(shortPrefix(parent))
	}
	if n.dir, err = os.MkdirTemp(parent, prefix); err != nil { // mode 0700
		return err
	}
	path := filepath.Join(n.dir, "s")
	n.conn, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	if err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return err
	}
	if err := id.own(n.dir); err != nil {
		return err
	}
	go n.read(i)
	return nil
}

// awaitOpen calls open(), but gives up if the disk hangs or ctx ends. After an error it closes the socket.
func (n *notifySocket) awaitOpen(ctx context.Context, open func() error) error {
	return samehost.AwaitDiskOrUndo(ctx, filesMax, open, n.close)
}

// shortPrefix returns a path prefix in /tmp for notify sockets. It is used when a path inside
// Runner.Files would be too long for a Unix socket.
func shortPrefix(files string) string {
	return fmt.Sprintf("/tmp/regent-notify-%.8x-", sha256.Sum256([]byte(files)))
}

// RemoveOldSockets removes the sockets that a killed node has left outside of Runner.Files.
func RemoveOldSockets(files string) {
	dirs, _ := filepath.Glob(shortPrefix(files) + "*")
	for _, dir := range dirs {
		if _, err := private.Tree(dir); err == nil { // every user can make such a directory
			_ = os.RemoveAll(dir)
		}
	}
}

// close closes the socket in the background, because Close can hang. An app can pass a file descriptor
// through the socket, and the kernel closes that descriptor during the node's Read or Close. For a
// connection with SO_LINGER, this may never finish.
func (n *notifySocket) close() {
	if n.conn != nil {
		n.closing.Add(1)
		go func() { _ = n.conn.Close(); n.closing.Add(-1) }()
	}
	removeFiles(n.dir) // does nothing without a directory
}

// read ignores unknown messages. The kernel truncates long messages, and closes file descriptors sent
// with a message.
func (n *notifySocket) read(i *run.Instance) {
	buffer := make([]byte, 4096)
	for lines := 0; ; {
		size, err := n.conn.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		for line := range strings.SplitSeq(string(buffer[:size]), "\n") {
			if text, ok := strings.CutPrefix(line, "STATUS="); ok {
				n.excerpts.keep(policy.ExcerptStatus, plainLine(text))
			} else if text, ok := strings.CutPrefix(line, "EXTEND_TIMEOUT_USEC="); ok {
				const year = 365 * 24 * 3600 * 1e6
				usec, _ := strconv.ParseUint(text, 10, 64)
				i.Extend(time.Duration(min(usec, year)) * time.Microsecond)
				time.Sleep(floodPause) // each one is an input for the state machine
			} else if line == "WATCHDOG=trigger" {
				i.MarkUnhealthy("the app has sent " + line)
			}
			async.Offer(n.received[line], struct{}{})
			if lines++; lines%100 == 0 {
				time.Sleep(floodPause)
			}
		}
	}
}

// expect returns a probe that passes if the message has come since the last attempt.
func (n *notifySocket) expect(message string) run.Probe {
	return func(ctx context.Context) error {
		if !async.Receive(ctx, n.received[message]) {
			return errors.New("the app has not sent " + message)
		}
		return nil
	}
}
