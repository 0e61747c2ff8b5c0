// Package port reserves ports for tests.
//
// A test writes ports into configurations and listens on them later. It may
// also stop a node and start it again. In between nobody listens, so another
// test could think that the port is free. This package prevents that: a port
// stays reserved until the process ends, whether somebody listens or not. The
// reservation applies to all tests of this user on this machine. On Windows it
// applies only inside one process.
package port

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/regent/regent/internal/host/listener"
)

// The range of ports to reserve. Higher ports are unsafe, because Linux uses
// them for outgoing connections. The demo uses them too.
const (
	lowest  = 12000
	highest = 20000
)

var given = struct {
	sync.Mutex
	ports map[int]bool
}{ports: map[int]bool{}}

// Free returns n different ports on which nobody listens.
func Free(t testing.TB, n int) []int {
	t.Helper()
	ports, err := Take(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// Consecutive returns the first of n consecutive ports on which nobody listens.
func Consecutive(t testing.TB, n int) int {
	t.Helper()
	given.Lock()
	defer given.Unlock()
	for p, run := lowest+rand.IntN((highest-lowest)/2), 0; p < highest; p++ {
		if ours, err := hold(p); given.ports[p] || err != nil || !ours || !free(p) {
			run = 0
			continue
		}
		given.ports[p] = true
		if run++; run == n {
			return p - n + 1
		}
	}
	t.Fatalf("no %d consecutive ports are free", n)
	return 0
}

// Peer returns a loopback address for a peer of the root package. Such a peer also listens on its port plus 2000.
func Peer(t testing.TB) string {
	t.Helper()
	for {
		p := Free(t, 1)[0]
		if p+2000 < highest && reserve(p+2000) {
			return net.JoinHostPort("127.0.0.1", strconv.Itoa(p))
		}
	}
}

func reserve(p int) bool {
	given.Lock()
	defer given.Unlock()
	if ours, err := hold(p); given.ports[p] || err != nil || !ours || !free(p) {
		return false
	}
	given.ports[p] = true
	return true
}

// Addrs returns n different loopback addresses on which nobody listens.
func Addrs(t testing.TB, n int) []string {
	t.Helper()
	var addrs []string
	for _, p := range Free(t, n) {
		addrs = append(addrs, net.JoinHostPort("127.0.0.1", strconv.Itoa(p)))
	}
	return addrs
}

// Take does the same as Free, but returns an error instead of failing a test.
func Take(n int) (ports []int, err error) {
	given.Lock()
	defer given.Unlock()
	for range 1000 {
		if len(ports) == n {
			return ports, nil
		}
		p := lowest + rand.IntN(highest-lowest)
		if given.ports[p] {
			continue
		}
		ours, err := hold(p)
		if err != nil {
			return nil, err
		}
		if !ours || !free(p) { // keeping the reservation of a busy port does no harm
			continue
		}
		given.ports[p] = true
		ports = append(ports, p)
	}
	return nil, errors.New("no free ports")
}

// free reports whether nobody listens on a port.
func free(p int) bool {
	l, err := net.Listen("tcp", net.JoinHostPort("", strconv.Itoa(p)))
	return err == nil && listener.Close(l) == nil
}
