package nodefile

import (
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// A node also offers its file at an abstract socket. No cleaner can remove that, and no environment moves it.
// Every user can connect to such a socket or make one, so both ends ask the kernel who the other is.

func socketPrefix() string { return "@regent/" + strconv.Itoa(os.Getuid()) + "/" }

// offer sends body to each process of this user that connects. The random part keeps others from taking the name first.
func offer(scope string, body []byte) (stop func(), _ error) {
	l, err := net.Listen("unix", socketPrefix()+scope+"/"+rand.Text())
	if err != nil {
		return func() {}, err
	}
	go func() {
		for conn, err := l.Accept(); !errors.Is(err, net.ErrClosed); conn, err = l.Accept() {
			if err != nil {
				time.Sleep(100 * time.Millisecond)
				continue
			}
			if isOwn(conn) {
				_, _ = conn.Write(body) // fits into the socket's buffer
			}
			_ = conn.Close()
		}
	}()
	return func() { _ = l.Close() }, nil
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

// offered returns the files of the nodes in a scope, or of all nodes if the scope is empty.
func offered(scope string) (files []File) {
	var names []string
	for _, s := range procinfo.UnixSockets(procinfo.Self) {
		if strings.HasPrefix(s.Path, socketPrefix()+scope) {
			names = append(names, s.Path)
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		conn, err := net.Dial("unix", name)
		if err != nil {
			continue
		}
		if isOwn(conn) && conn.SetDeadline(time.Now().Add(2*time.Second)) == nil { // the node may be frozen
			body, _ := io.ReadAll(conn)
			if f, ok := decode(body); ok {
				files = append(files, f)
			}
		}
		_ = conn.Close()
	}
	return files
}
