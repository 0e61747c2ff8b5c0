package embedded_test

import (
	"net"
	"os"
	"slices"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/testkit/embeddedtest"
	"github.com/regent/regent/internal/testkit/port"
)

// holdListeners keeps copies of the sockets that listen on some addresses, as a child does until it calls exec.
func holdListeners(t *testing.T, addresses ...string) (held map[string]bool) {
	held = map[string]bool{}
	files, _ := os.ReadDir("/proc/self/fd")
	for _, f := range files {
		fd, _ := strconv.Atoi(f.Name())
		listens, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		name, _ := unix.Getsockname(fd)
		inet, ok := name.(*unix.SockaddrInet4)
		if !ok || listens != 1 {
			continue
		}
		if address := (&net.TCPAddr{IP: inet.Addr[:], Port: inet.Port}).String(); slices.Contains(addresses, address) {
			duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = unix.Close(duplicate) })
			held[address] = true
		}
	}
	return held
}

func TestRestartWhileAChildHasTheListeners(t *testing.T) {
	o := embeddedtest.Options(t, "n1@test")
	o.Voters = embeddedtest.Voters(t, 1)
	o.ClientListen, o.ClusterListen = port.Addrs(t, 1)[0], o.Voters[0].ClusterAddr
	s := embeddedtest.StartWith(t, o)
	if held := holdListeners(t, o.ClientListen, o.ClusterListen); len(held) != 2 {
		t.Fatalf("the server listens only on %v", held)
	}
	embeddedtest.Stop(t, s)
	embeddedtest.StartWith(t, o)
}
