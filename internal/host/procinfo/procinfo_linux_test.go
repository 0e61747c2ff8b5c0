package procinfo

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// The line break in the first name spoils a line of the kernel's table.
func TestUnixSocketIsFoundBesideAnOddOne(t *testing.T) {
	name := fmt.Sprint("@procinfo-test-", os.Getpid())
	for _, path := range []string{name + "\nodd", name + "-plain"} {
		l, err := net.Listen("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
	}
	// The kernel may skip a line while other processes close their sockets.
	wait.For(t, "the table has the socket", func() bool {
		return slices.ContainsFunc(UnixSockets(Self), func(s UnixSocket) bool {
			return s.Path == name+"-plain" && s.Listens && !s.Datagram && HasSocket(Self, map[uint64]bool{s.Inode: true})
		})
	})
}

func TestCgroupsHasEachLineOfTheFile(t *testing.T) {
	got, err := Cgroups(Self)
	if err != nil || len(got) == 0 {
		t.Fatal(got, err)
	}
	for line := range strings.Lines(read("/proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		for name := range strings.SplitSeq(fields[1], ",") {
			if got[name] != fields[2] {
				t.Errorf("%q: got %v", line, got)
			}
		}
	}
}
