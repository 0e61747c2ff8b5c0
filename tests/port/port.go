// Package port reserves ports for tests.
//
// A test writes ports into configurations and listens on them later. It may also stop a node and
// start it again. In between nobody listens, so another test could take the port for a free one.
// This package prevents that: a port stays reserved until the process ends, whether somebody
// listens or not. The reservation counts for all tests of this user on this machine. On Windows it
// counts only inside one process.
package port

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// Linux uses higher ports for outgoing connections, so a free port there may soon be taken. The
// demo also uses higher ports.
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
		if !ours || !free(p) { // a port in use may stay reserved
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
	return err == nil && l.Close() == nil
}
