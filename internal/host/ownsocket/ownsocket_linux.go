package ownsocket

import (
	"crypto/rand"
	"errors"
	"iter"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// Listen calls serve() in a goroutine for each process of this user that connects, and then closes that connection.
// The socket's name begins with the prefix. Its random rest keeps others from taking the name first.
func Listen(prefix string, serve func(net.Conn)) (stop func(), _ error) {
	l, err := net.Listen("unix", "@"+prefix+rand.Text())
	if err != nil {
		return func() {}, err
	}
	go func() {
		for conn, err := l.Accept(); !errors.Is(err, net.ErrClosed); conn, err = l.Accept() {
			switch {
			case err != nil: // the process may lack descriptors
				time.Sleep(100 * time.Millisecond)
			case isOwn(conn):
				go func() {
					serve(conn)
					_ = conn.Close()
				}()
			default:
				_ = conn.Close()
			}
		}
	}()
	return func() { _ = l.Close() }, nil
}

// DialEach connects to one socket of this user after the other, if its name has the prefix. The caller closes the connections.
func DialEach(prefix string) iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		var names []string
		for _, s := range procinfo.UnixSockets(procinfo.Self) {
			if strings.HasPrefix(s.Path, "@"+prefix) {
				names = append(names, s.Path)
			}
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			conn, err := net.Dial("unix", name)
			switch {
			case err != nil: // its process has just ended
			case !isOwn(conn):
				_ = conn.Close()
			case !yield(conn):
				return
			}
		}
	}
}

func isOwn(conn net.Conn) (own bool) {
	if raw, err := conn.(*net.UnixConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			peer, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
			own = err == nil && int(peer.Uid) == os.Geteuid()
		})
	}
	return own
}
