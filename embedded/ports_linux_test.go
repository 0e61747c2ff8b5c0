package embedded_test

import (
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/port"
)

// describe returns the address of a listener, or else the path of an open file.
func describe(fd int) string {
	listens, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
	name, _ := unix.Getsockname(fd)
	if inet, ok := name.(*unix.SockaddrInet4); ok && listens == 1 {
		return (&net.TCPAddr{IP: inet.Addr[:], Port: inet.Port}).String()
	}
	path, _ := os.Readlink("/proc/self/fd/" + strconv.Itoa(fd))
	return path
}

// hold keeps a copy of a listener or of an open file, as a child does until it calls exec.
func hold(t *testing.T, suffix string) {
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		if fd, _ := strconv.Atoi(f.Name()); strings.HasSuffix(describe(fd), suffix) {
			duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = unix.Close(duplicate) })
			return
		}
	}
	t.Fatalf("%s is not open", suffix)
}

func TestRestartWhileAChildStarts(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	o.Voters = embeddedtest.Voters(t, 1)
	o.ClientListen, o.ClusterListen = port.Addrs(t, 1)[0], o.Voters[0].ClusterAddr
	s := embeddedtest.StartWith(t, o)
	hold(t, o.ClientListen)
	hold(t, o.ClusterListen)
	hold(t, "/lock")
	embeddedtest.Stop(t, s)
	embeddedtest.StartWith(t, o)
}
