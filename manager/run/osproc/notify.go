package osproc

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/regent/regent/manager/run"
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
}

func newNotifySocket() *notifySocket {
	return &notifySocket{received: map[string]chan struct{}{messageReady: make(chan struct{}, 1), messageAlive: make(chan struct{}, 1)}}
}

func (n *notifySocket) open(parent string, id identity, showStatus func(string)) (err error) {
	const pathMax = 103 // longest socket path that works on every OS
	if len(parent+"/notify-4294967295/s") > pathMax {
		parent = "/tmp"
	}
	if n.dir, err = os.MkdirTemp(parent, "notify-"); err != nil { // mode 0700
		return err
	}
	path := filepath.Join(n.dir, "s")
	n.conn, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path})
	if err = cmp.Or(err, os.Chmod(path, 0o600), id.own(n.dir)); err != nil {
		n.close()
		return err
	}
	go n.read(showStatus)
	return nil
}

func (n *notifySocket) close() {
	if n.conn != nil {
		_ = n.conn.Close()
	}
	_ = os.RemoveAll(n.dir) // does nothing without a directory
}

// read ignores unknown messages. The kernel truncates long messages, and closes file descriptors sent
// with a message.
func (n *notifySocket) read(showStatus func(string)) {
	buffer := make([]byte, 4096)
	for count := 1; ; count++ {
		size, err := n.conn.Read(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		for line := range strings.SplitSeq(string(buffer[:size]), "\n") {
			if text, ok := strings.CutPrefix(line, "STATUS="); ok {
				showStatus(text)
			}
			select {
			case n.received[line] <- struct{}{}:
			default:
			}
		}
		if count%50 == 0 {
			time.Sleep(floodPause)
		}
	}
}

// expect returns a probe that passes if the message has come since the last attempt.
func (n *notifySocket) expect(message string) run.Probe {
	return func(ctx context.Context) error {
		select {
		case <-n.received[message]:
			return nil
		case <-ctx.Done():
			return errors.New("the app has not sent " + message)
		}
	}
}
