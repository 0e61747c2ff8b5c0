//go:build linux

package chaos

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// addressHost prepares a host for the example, in its own /srv. The page is the host's number.
// The cleanup gets slower, so that the watcher would see a start that does not wait for it.
const addressHost = `
umask 022
mount -t tmpfs example /srv
cd /srv
mkdir site www bin
echo $1 >site/index.html
printf '#!/bin/sh\nsleep 0.4\nexec %s "$@"\n' "$(command -v umount)" >bin/umount
chmod +x bin/*
`

// TestExampleAddress follows examples/address/README.md.
func TestExampleAddress(t *testing.T) {
	needForExample(t, "busybox")
	c := newCluster(t, plan{example: "address", apps: []string{"web"}, before: func(c *cluster, m *member) {
		c.must(m.host.run(addressHost, "sh", "-es", fmt.Sprint(m.host.i)))
		m.env = append(m.env, "PATH=/srv/bin:"+os.Getenv("PATH"))
	}})
	c.neverTwice(t, "the mount", hasMount)

	// The client trusts its ARP cache for an hour. So only gratuitous ARP leads it to a new host.
	c.must(c.net.hosts[0].run("", "ip", strings.Fields("ntable change name arp_cache dev eth0 base_reachable 3600000 delay_probe 3600000")...))
	client := c.dialerOn(0)
	steady, watcher := c.dialerOn(0), c.watchClient("the client of web")
	repeat(t, 100*time.Millisecond, func() {
		if servingHost(steady) != 0 {
			watcher.Answered()
		}
	})
	reaches := func(when string, wanted func(int) bool) (i int) {
		t.Helper()
		begun := time.Now()
		wait.For(t, "the client reaches the address "+when, func() bool {
			i = servingHost(client)
			return i != 0 && wanted(i) && hasAddress(c.net.hosts[i]) && hasMount(c.net.hosts[i])
		})
		t.Logf("%s: h%d answers after %s s", when, i, seconds(time.Since(begun)))
		return i
	}
	old := reaches("at first", func(int) bool { return true })
	another := func(i int) bool { return i != old }

	c.killAndReturn(old, func() { reaches("after kill -9", another) })

	c.takeOver("web", old)
	reaches("after a takeover", func(i int) bool { return i == old })

	// A file system below the mount keeps it busy. The watcher sees it if the next host mounts the files anyway.
	next := old%3 + 1
	c.must(c.net.hosts[old].run("mkdir /srv/www/busy; mount -t tmpfs busy /srv/www/busy", "sh", "-es"))
	_, _ = c.regent("takeover", "web", "--to", nodeName(next))
	c.says("blocked", "status")
	c.must(c.net.hosts[old].run("", "umount", "/srv/www/busy"))
	c.does("reset", "files")
	old = reaches("after a failed unmount and a reset", func(int) bool { return true })

	// The client still reaches both sides of the cut.
	c.calm()
	c.must(c.net.isolate(old))
	reaches("after a cut", another)
	c.must(c.net.heal())
	c.calm()
	reaches("after the repair", func(int) bool { return true })

	c.does("stop", "web", "--group")
	for _, h := range c.net.hosts[1:] {
		wait.For(t, "nothing is left on "+h.name, func() bool { return !hasAddress(h) && !hasMount(h) })
	}
	c.verify()
}

func hasAddress(h *host) bool { return h.lists("net/fib_trie", " 10.77.0.9\n") }
func hasMount(h *host) bool   { return h.lists("mounts", " /srv/www ") }

// lists reports whether a table of the host's kernel contains a text.
func (h *host) lists(table, text string) bool {
	all, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", h.init.Process.Pid, table))
	return strings.Contains(string(all), text)
}

// neverTwice watches in the background that no two hosts have something at once.
func (c *cluster) neverTwice(t *testing.T, what string, has func(*host) bool) {
	repeat(t, 5*time.Millisecond, func() {
		var first *host
		for _, h := range c.net.hosts[1:] {
			if !has(h) {
				continue
			}
			// Look at the first host again: a move between two looks is no violation.
			if first != nil && has(first) && !t.Failed() {
				promise.Broken(t, "%s is on %s and on %s", what, first.name, h.name)
			}
			first = h
		}
	})
}

// servingHost returns the number on the page at the floating address, or 0.
func servingHost(from dialer) (i int) {
	conn, err := from.Dial("tcp", "10.77.0.9:8080")
	if err != nil {
		return 0
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
	reply, _ := io.ReadAll(conn)
	_, page, _ := strings.Cut(string(reply), "\r\n\r\n")
	_, _ = fmt.Sscan(page, &i)
	return i
}
