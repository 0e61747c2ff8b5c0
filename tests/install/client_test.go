//go:build linux

package install

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/allwell"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// inNetwork calls f() in the machine's network. A socket stays in that network.
func (m *machine) inNetwork(t *testing.T, f func()) {
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread()
		own, err := os.Open("/proc/thread-self/ns/net")
		other, otherErr := os.Open("/proc/" + m.process() + "/ns/net")
		defer func() { _, _ = own.Close(), other.Close() }()
		if err != nil || otherErr != nil || unix.Setns(int(other.Fd()), unix.CLONE_NEWNET) != nil {
			t.Errorf("can't enter the network of %s: %v, %v", m.name, err, otherErr)
			return
		}
		f()
		if unix.Setns(int(own.Fd()), unix.CLONE_NEWNET) == nil { // the end of the thread would kill the machines that it has started
			runtime.UnlockOSThread()
		}
	})
	done.Wait()
}

// client asks 10.0.0.9 for a page every 10 ms, from the hub.
type client struct {
	watcher *allwell.Watcher

	mu      sync.Mutex
	last    time.Time
	longest time.Duration // between two answers
}

func startClient(t *testing.T, hub *machine) *client {
	const check = "sudo regent/regent status --check --cookie-file cookie --server tls://10.0.0.1:4222,tls://10.0.0.2:4222,tls://10.0.0.3:4222"
	hub.awaits(t, check, "all is well") // a command that always fails would satisfy the watcher
	c := &client{last: time.Now(), watcher: allwell.Watch(t, "the client of web", func(context.Context) (string, error) { return hub.try(check) })}
	var requests sync.WaitGroup
	t.Cleanup(requests.Wait)
	every10ms(t, func() { requests.Go(func() { hub.inNetwork(t, c.ask) }) })
	return c
}

func (c *client) ask() {
	const patience = 200 * time.Millisecond
	conn, err := net.DialTimeout("tcp", "10.0.0.9:80", patience)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, _ = fmt.Fprint(conn, "HEAD / HTTP/1.0\r\n\r\n")
	if status, _ := bufio.NewReader(conn).ReadString('\n'); strings.Contains(status, "200 OK") {
		c.watcher.Answered()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.last, c.longest = time.Now(), max(c.longest, time.Since(c.last))
	}
}

// gap waits for an answer, and returns the longest time without one since the previous call.
func (c *client) gap(t *testing.T) (longest time.Duration) {
	t.Helper()
	begin := time.Now()
	wait.For(t, "the client gets an answer", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		longest, c.longest = max(longest, c.longest), 0
		return c.last.After(begin)
	})
	return longest.Round(10 * time.Millisecond)
}

// forbidTwoHolders asks every 10 ms who has 10.0.0.9. The question has a made-up sender, so the answers don't help the client.
func forbidTwoHolders(t *testing.T, hub *machine) {
	const arp = unix.ETH_P_ARP>>8 | unix.ETH_P_ARP&0xff<<8
	hub.asRoot(t, "ip link set br0 address 02:00:00:00:00:99 promisc on")
	var socket int
	var bridge *net.Interface
	var errs [2]error
	hub.inNetwork(t, func() {
		socket, errs[0] = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, arp)
		bridge, errs[1] = net.InterfaceByName("br0")
	})
	rig.Check(t, errs[:]...)
	sender, address := []byte{2, 0, 0, 0, 0, 0x98, 10, 0, 0, 98}, []byte{10, 0, 0, 9}
	question := slices.Concat([]byte{0, 1, 8, 0, 6, 4, 0, 1}, sender, make([]byte, 6), address)
	everybody := &unix.SockaddrLinklayer{Protocol: arp, Ifindex: bridge.Index, Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	var answered, twice int
	t.Cleanup(func() {
		if _ = unix.Close(socket); answered == 0 {
			t.Error("nobody has ever answered for the address")
		}
	})
	every10ms(t, func() {
		holders := map[string]bool{}
		for packet := make([]byte, len(question)); ; {
			if _, err := unix.Read(socket, packet); err != nil {
				break
			} else if bytes.HasSuffix(packet, slices.Concat(address, sender)) {
				holders[net.HardwareAddr(packet[8:14]).String()] = true
			}
		}
		if answered += len(holders); len(holders) < 2 {
			twice = 0
		} else if twice++; twice == 2 { // one round may have a late answer to the previous question
			promise.Broken(t, "%s: the address has the holders %v", time.Now().Format(time.StampMilli), slices.Collect(maps.Keys(holders)))
		}
		_ = unix.Sendto(socket, question, 0, everybody)
	})
}
