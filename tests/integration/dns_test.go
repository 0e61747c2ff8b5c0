//go:build linux

package integration

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// network is a network namespace with the addresses 10.77.0.1 to 10.77.0.4, and a DNS server.
type network struct {
	t   *testing.T
	ns  string
	dns atomic.Pointer[dnsState]
}

type dnsState struct {
	names  map[string]string // addresses, separated by spaces
	refuse bool
	delay  time.Duration // before each answer
}

func newNetwork(t *testing.T) *network {
	if out, err := exec.Command("unshare", "--net", "--mount", "ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: needs root, unshare and ip: %v: %s", err, out)
	}
	holder := rig.Start(t, exec.Command("unshare", "--net", "sh", "-c", "ip link set lo up; for i in 1 2 3 4; do ip addr add 10.77.0.$i dev lo; done; echo ready >&2; exec sleep 1000"))
	holder.Says("ready")
	n := &network{t: t, ns: fmt.Sprintf("/proc/%d/ns/net", holder.PID)}
	n.dns.Store(&dnsState{})
	var server, silent net.PacketConn
	failed := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		ns, err := os.Open(n.ns)
		if err == nil {
			err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET)
			_ = ns.Close()
		}
		if err == nil {
			server, err = net.ListenPacket("udp", "127.0.0.53:53")
		}
		if err == nil {
			silent, err = net.ListenPacket("udp", "127.0.0.54:53")
		}
		failed <- err
	}()
	rig.Check(t, <-failed)
	t.Cleanup(func() { _, _ = server.Close(), silent.Close() })
	go func() {
		for {
			query := make([]byte, 512)
			_, from, err := server.ReadFrom(query)
			if err != nil {
				return
			}
			state := n.dns.Load()
			time.AfterFunc(state.delay, func() { _, _ = server.WriteTo(state.answer(query), from) })
		}
	}()
	return n
}

// answer follows RFC 1035, section 4.1.
func (s *dnsState) answer(query []byte) []byte {
	var labels []string
	end := 12
	for ; query[end] != 0; end += 1 + int(query[end]) {
		labels = append(labels, string(query[end+1:][:query[end]]))
	}
	const typeA, noSuchName, refused = 1, 3, 5
	kind, addrs := query[end+2], s.names[strings.Join(labels, ".")]
	reply := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[12:end+5]...)
	if s.refuse {
		reply[3] |= refused
	} else if addrs == "" {
		reply[3] |= noSuchName
	}
	for addr := range strings.FieldsSeq(addrs) {
		if ip := netip.MustParseAddr(addr); ip.Is4() == (kind == typeA) {
			reply = append(append(reply, 0xc0, 12, 0, kind, 0, 1, 0, 0, 0, 0, 0, byte(ip.BitLen()/8)), ip.AsSlice()...)
			reply[7]++
		}
	}
	return reply
}

// machine returns a host in the network, with its own /etc/hosts and /etc/resolv.conf.
func (n *network) machine(hosts string) *rig.Host {
	h := rig.NewHost(n.t)
	script := fmt.Sprintf("#!/bin/sh\nexec nsenter --net=%s unshare --mount sh -c 'mount --bind %s /etc/hosts && mount --bind %s /etc/resolv.conf && exec \"$0\" \"$@\"' %s \"$@\"\n",
		n.ns, h.Write("hosts", "127.0.0.1 localhost\n"+hosts), h.Write("resolv.conf", "nameserver 127.0.0.53\n"), h.Program)
	h.Program = h.File("regent")
	write := h.Command("sh", "-c", "cat >regent && chmod +x regent") // a file that this process has had open for writing may be busy
	write.Stdin = strings.NewReader(script)
	rig.Check(n.t, write.Run())
	return h
}

const dnsConfig = rig.LongLease + `hosts: {a: a.lan, b: b.lan, c: c.lan}
distributed: [{app: web, timeout: 0s, nodes: [n@a, n@b, n@c]}]
apps: {web: {command: [lone]}}
`

var lan = map[string]string{"a.lan": "10.77.0.1", "b.lan": "10.77.0.2", "c.lan": "10.77.0.3"}

func bootOn(h *rig.Host, host string, flags ...string) *rig.Process {
	return h.Begin(append([]string{"node", "--sname", "n@" + host, "--config", "c.yaml", "--start", "web"}, flags...)...)
}

func awaitVoters(h *rig.Host, server string, up int) {
	h.T.Helper()
	h.Until(fmt.Sprint(up, " voters are up, and web runs"), server, func(d status.Document) bool {
		return d.Quorum.OK && len(d.Quorum.Up) == up && len(d.Apps) == 1 && d.Apps[0].State == status.AppRunning
	})
}

func TestVotersRestartInEveryStateOfDNS(t *testing.T) {
	t.Parallel()
	rig.Slow(t)
	moved := maps.Clone(lan)
	moved["b.lan"] = "10.77.0.4"
	for name, state := range map[string]dnsState{
		"a name is gone":       {names: map[string]string{"a.lan": lan["a.lan"], "b.lan": lan["b.lan"]}},
		"the server refuses":   {refuse: true},
		"the server is silent": {delay: time.Hour},
		"an address changes":   {names: moved},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t)
			n.dns.Store(&dnsState{names: lan})
			h := n.machine("")
			h.Write("c.yaml", dnsConfig)
			nodes := []*rig.Process{bootOn(h, "a", "--new-cluster"), bootOn(h, "b", "--new-cluster"), bootOn(h, "c", "--new-cluster")}
			awaitVoters(h, "10.77.0.1:4222", 3)
			wait.For(t, "all copies are complete", func() bool { return strings.Count(h.Run("voters").Out, " complete") == 3 })
			n.dns.Store(&state)
			for _, p := range nodes {
				p.Terminate()
			}
			bootOn(h, "a")
			bootOn(h, "b")
			awaitVoters(h, "10.77.0.1:4222", 2)
		})
	}
}

// As after the replacement of containers: b and c swap their addresses, and each finds itself under the other's name.
func TestVotersSwapTheirAddresses(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	n.dns.Store(&dnsState{names: lan})
	a, b, c := n.machine(""), n.machine(""), n.machine("")
	var nodes []*rig.Process
	for host, h := range map[string]*rig.Host{"a": a, "b": b, "c": c} {
		h.Write("c.yaml", dnsConfig)
		nodes = append(nodes, bootOn(h, host, "--new-cluster"))
	}
	awaitVoters(a, "10.77.0.1:4222", 3)
	wait.For(t, "all copies are complete", func() bool { return strings.Count(a.Run("voters").Out, " complete") == 3 })
	for _, p := range nodes {
		p.Terminate()
	}
	n.dns.Store(&dnsState{names: map[string]string{"a.lan": lan["a.lan"], "b.lan": lan["c.lan"]}})
	bootOn(b, "b").Says("another node has the address of a voter")
	n.dns.Store(&dnsState{names: map[string]string{"a.lan": lan["a.lan"], "c.lan": lan["b.lan"]}})
	bootOn(c, "c") // it remembers the old address of b, so only b can open the route
	awaitVoters(b, "10.77.0.3:4222", 2)
}

func TestFirstBootWaitsForItsNames(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	h := n.machine("")
	h.Write("c.yaml", dnsConfig)
	for _, p := range []*rig.Process{bootOn(h, "a", "--new-cluster"), bootOn(h, "b", "--new-cluster"), bootOn(h, "c", "--new-cluster")} {
		p.Says("host name has no address yet", "--host")
	}
	n.dns.Store(&dnsState{names: map[string]string{"a.lan": "fd00::1 10.77.0.1", "b.lan": "10.1.1.1 10.77.0.2", "c.lan": "10.77.0.3 ::1"}})
	awaitVoters(h, "b.lan:4222", 3)
}

func TestClusterFormsBehindASilentFirstDNSServer(t *testing.T) {
	t.Parallel()
	rig.Slow(t)
	n := newNetwork(t)
	n.dns.Store(&dnsState{names: lan, delay: 3 * time.Second})
	h := n.machine("")
	h.Write("resolv.conf", "nameserver 127.0.0.54\nnameserver 127.0.0.53\noptions timeout:8\n")
	h.Write("c.yaml", dnsConfig)
	for _, host := range []string{"a", "b", "c"} {
		bootOn(h, host, "--new-cluster")
	}
	awaitVoters(h, "10.77.0.1:4222", 3)
	h.Must("status", "--server", "tls://a.lan:4222")
}

func TestOwnNameMeansLoopback(t *testing.T) {
	t.Parallel()
	n := newNetwork(t)
	n.dns.Store(&dnsState{names: lan})
	var config strings.Builder
	config.WriteString(dnsConfig + "addresses:\n") // the machines share one network stack, so each needs its own ports
	for i, host := range []string{"a", "b", "c"} {
		config.WriteString(fmt.Sprintf("  n@%s: {client: '%[1]s.lan:%d', cluster: '%[1]s.lan:%[3]d'}\n", host, 4222+i, 6222+i))
	}
	var h *rig.Host
	for _, host := range []string{"a", "b", "c"} {
		h = n.machine("127.0.1.1 " + host + ".lan\n")
		h.Write("c.yaml", config.String())
		bootOn(h, host, "--new-cluster")
	}
	awaitVoters(h, "a.lan:4222", 3)
}

func TestAddressOfAnotherMachineGetsAHint(t *testing.T) {
	t.Parallel()
	h := newNetwork(t).machine("")
	h.Write("c.yaml", dnsConfig)
	p := bootOn(h, "a", "--host", "a=10.1.1.1")
	p.Says("does not have its address", "--listen")
	if code := p.Terminate(); code != 0 {
		t.Errorf("exit code %d", code)
	}
}
