package floatingip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/wait"
)

// neighbour changes the other end of eth0.
var neighbour *netlink.Handle

// inOwnNetwork runs the test again in a new network namespace, and returns true only there. The interface eth0 has
// 10.0.0.1 and fd00::1. A neighbour has 10.0.0.2 and fd00::2.
func inOwnNetwork(t *testing.T) bool {
	if os.Getenv("TEST_OWN_NETWORK") == "" {
		if os.Geteuid() != 0 {
			t.Skip("SKIPPED: only root can make network namespaces")
		}
		t.Parallel()
		cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", fmt.Sprint("-test.timeout=", 2*wait.Patience))
		cmd.Env, cmd.SysProcAttr = append(os.Environ(), "TEST_OWN_NETWORK=1"), &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
		if out, err := cmd.CombinedOutput(); errors.Is(err, os.ErrPermission) {
			t.Skipf("SKIPPED: no network namespace: %v", err)
		} else if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return false
	}
	var other netns.NsHandle
	var err error
	onOwnThread(func() { other, err = netns.New() })
	must(t, err)
	neighbour, err = netlink.NewHandleAt(other)
	must(t, err)
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "eth0", TxQLen: -1}, PeerName: "eth0", PeerNamespace: netlink.NsFd(other)}))
	must(t, os.WriteFile("/proc/sys/net/ipv6/conf/eth0/accept_dad", []byte("0"), 0))
	must(t, netlink.LinkSetUp(linkOf(t, &netlink.Handle{}, "lo")))
	for i, h := range []*netlink.Handle{{}, neighbour} {
		link := linkOf(t, h, "eth0")
		must(t, h.LinkSetUp(link))
		for _, text := range []string{"10.0.0.%d/24", "fd00::%d/64"} {
			addr, _ := netlink.ParseAddr(fmt.Sprintf(text, i+1))
			addr.Flags = unix.IFA_F_NODAD
			must(t, h.AddrAdd(link, addr))
		}
	}
	return true
}

// onOwnThread calls f on a thread that ends afterwards.
func onOwnThread(f func()) {
	var done sync.WaitGroup
	done.Go(func() { runtime.LockOSThread(); f() })
	done.Wait()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func linkOf(t *testing.T, h *netlink.Handle, name string) netlink.Link {
	t.Helper()
	link, err := h.LinkByName(name)
	must(t, err)
	return link
}

// answers reports whether the kernel takes a packet for the address. It refuses a connection, because nothing listens.
func answers(ip string) bool {
	_, err := net.DialTimeout("tcp", net.JoinHostPort(ip, "1"), 100*time.Millisecond)
	return errors.Is(err, syscall.ECONNREFUSED)
}

func has(ip string) bool {
	all, _ := net.InterfaceAddrs()
	return strings.Contains(fmt.Sprint(all), ip+"/")
}

func floating(address, link string) config.FloatingIP {
	return config.FloatingIP{Address: netip.MustParsePrefix(address), Interface: link}
}

var both = []config.FloatingIP{floating("10.0.0.9/24", ""), floating("fd00::9/64", "")}

func renewed() time.Duration { return samehost.Boottime() + time.Hour }

// beforeStart lets a runner take the addresses.
type beforeStart struct {
	run.Cleanup
	*Holder
}

func (h beforeStart) Arrange(i *run.Instance, s run.Start) (func() error, error) {
	i.AllowCleanup()
	return h.Take(i, s)
}

// start starts an app in Go with addresses. The app calls last() before it returns.
func start(deadline func() time.Duration, last func(), ips ...config.FloatingIP) *run.Instance {
	return run.Go{
		StopTimeout: time.Minute, Grace: time.Minute, Cleanup: beforeStart{Holder: &Holder{IPs: ips, Deadline: deadline, Log: slog.Default()}},
		New: func() run.Application {
			return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); last(); return nil })
		},
	}.Start(run.Start{App: "web", Session: "s"})
}

func started(t *testing.T, i *run.Instance) *run.Instance {
	t.Helper()
	select {
	case <-i.Started():
	case <-i.Done():
		t.Fatal(i.Result().Reason)
	}
	return i
}

// refusal returns why an app with these addresses does not start.
func refusal(ips ...config.FloatingIP) string {
	i := start(renewed, func() {}, ips...)
	select {
	case <-i.Started():
		i.Stop()
	case <-i.Done():
	}
	if r := i.Result(); !r.Started {
		return r.Reason
	}
	return ""
}

func nothingLeft(t *testing.T) {
	t.Helper()
	if names, err := new(nftables.Conn).ListTables(); has("10.0.0.9") || has("fd00::9") || len(names) > 0 || err != nil {
		t.Errorf("an address or a table is left: %v, %v", names, err)
	}
}

func TestAddressesLastAsLongAsTheApp(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	var atEnd bool
	i := started(t, start(renewed, func() { atEnd = has("10.0.0.9") && has("fd00::9") }, both...))
	if !has("10.0.0.9") || !has("fd00::9") {
		t.Error("the app has started without its addresses")
	}
	for _, to := range []string{"10.0.0.2:1", "[fd00::2]:1"} {
		if conn, err := net.Dial("udp", to); err != nil || strings.Contains(conn.LocalAddr().String(), "9:") || strings.Contains(conn.LocalAddr().String(), "9]") {
			t.Errorf("a connection to %s comes from the floating address, or fails: %v", to, err)
		}
	}
	if got := refusal(both[0]); !strings.Contains(got, "another node on this machine") {
		t.Errorf("a second holder: %q", got)
	}
	RemoveLeftovers()
	if !has("10.0.0.9") {
		t.Error("somebody else has removed the address")
	}
	i.Stop()
	if r := i.Result(); !r.Normal || !atEnd {
		t.Errorf("the app had its addresses until its end: %v; %s", atEnd, r.Reason)
	}
	nothingLeft(t)
}

// A socket that closes would delete the tables of a gate with its port.
func TestAGateDoesNotGetThePortThatIsReused(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	g, err := newGate(netip.MustParseAddr("10.0.0.9"))
	must(t, err)
	defer g.remove()
	raw, err := g.socket.SyscallConn()
	must(t, err)
	var name unix.Sockaddr
	must(t, raw.Control(func(fd uintptr) { name, err = unix.Getsockname(int(fd)) }))
	must(t, err)
	if name.(*unix.SockaddrNetlink).Pid == uint32(os.Getpid()) {
		t.Error("the gate has the port that the kernel offers to each new socket first")
	}
}

// Other addresses of the node open and close sockets at the same time.
func TestAGateKeepsItsTablesWhileOtherSocketsClose(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for range 4 {
		go func() {
			for t.Context().Err() == nil {
				tablesNamed("other")
			}
		}()
	}
	for i := range byte(40) {
		g, err := newGate(netip.AddrFrom4([4]byte{10, 0, 1, i}))
		must(t, err)
		must(t, g.openFor(renewed))
		g.remove()
	}
}

// A network manager may remove all addresses, and add its own again.
func TestTheMachineKeepsItsOwnAddressAndRoute(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	i, eth0 := started(t, start(renewed, func() {}, floating("10.0.0.9/24", "eth0"), floating("10.9.0.9/24", "eth0"))), linkOf(t, &netlink.Handle{}, "eth0")
	own, _ := netlink.ParseAddr("10.0.0.1/24")
	must(t, netlink.AddrDel(eth0, own))
	wait.For(t, "the floating address is there", func() bool { return has("10.0.0.9") })
	must(t, netlink.AddrAdd(eth0, own))
	for to, from := range map[string]string{"10.0.0.2": "10.0.0.1", "10.9.0.2": "10.9.0.9"} {
		if routes, err := netlink.RouteGet(net.ParseIP(to)); err != nil || routes[0].Src.String() != from {
			t.Errorf("the route to %s: %v, %v", to, routes, err)
		}
	}
	i.Stop()
	if <-i.Done(); !has("10.0.0.1") {
		t.Error("the machine's address is gone")
	}
}

func TestAKillRemovesTheAddressesOfAnAppThatIsStuck(t *testing.T) {
	if inOwnNetwork(t) {
		started(t, start(renewed, func() { select {} }, both...)).Kill(nil)
		wait.For(t, "the addresses are gone", func() bool { return !has("10.0.0.9") && !has("fd00::9") })
	}
}

// The process lives on, and nobody renews. The addresses are made permanent, so that only the gate can silence them.
func TestKernelSilencesTheAddressesAtTheDeadline(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for _, ip := range both {
		text, left := ip.Address.Addr().String(), time.Hour
		a := &address{FloatingIP: ip, left: func() time.Duration { return left }}
		_, err := a.find()
		must(t, errors.Join(err, a.renew()))
		must(t, netlink.AddrReplace(a.link, &netlink.Addr{IPNet: netlink.NewIPNet(a.ip()), Flags: unix.IFA_F_NODAD}))
		for _, short := range []time.Duration{300 * time.Millisecond, time.Millisecond, -time.Second} {
			left = time.Hour
			must(t, a.gate.openFor(a.left))
			wait.For(t, text+" answers", func() bool { return answers(text) })
			left = short
			must(t, a.gate.openFor(a.left))
			if time.Sleep(short + 20*time.Millisecond); answers(text) {
				t.Errorf("%s answers after a deadline in %v", text, short)
			}
		}
	}
}

// The end of a process closes its sockets.
func TestTheEndOfTheNodeSilencesTheAddressesAtOnce(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	for _, ip := range both {
		a, text := &address{FloatingIP: ip, left: func() time.Duration { return time.Hour }}, ip.Address.Addr().String()
		_, err := a.find()
		must(t, errors.Join(err, a.renew()))
		wait.For(t, text+" answers", func() bool { return answers(text) })
		must(t, a.gate.conn.CloseLasting())
		if answers(text) || !has(text) {
			t.Errorf("%s is not silent, or not there", text)
		}
	}
	i := started(t, start(renewed, func() {}, both[0])) // the next node replaces one leftover, and the warden removes the other
	wait.For(t, "the new holder answers", func() bool { return answers("10.0.0.9") })
	i.Stop()
	<-i.Done()
	wait.For(t, "the leftover is gone", func() bool { RemoveLeftovers(); return len(tablesNamed("regent-fd00__9")) == 0 })
	nothingLeft(t)
}

func TestLocksComeBackAfterAFlushOnAnOldKernel(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	lockFlags = 0x80 // the kernel refuses a flag that it does not know
	var ended atomic.Bool
	i := started(t, start(renewed, func() { ended.Store(true) }, both...))
	admin := new(nftables.Conn)
	admin.FlushRuleset()
	must(t, admin.Flush())
	for _, ip := range both {
		wait.For(t, "the gate is whole and open", func() bool {
			return len(tablesNamed(lockName(ip.Address.Addr()))) > 0 && answers(ip.Address.Addr().String())
		})
	}
	if ended.Load() {
		t.Error("the app has ended")
	}
	i.Stop()
	<-i.Done()
	nothingLeft(t)
}

func TestTheAppOutlastsAnInterfaceThatIsDown(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	i, eth0 := started(t, start(renewed, func() {}, both...)), linkOf(t, &netlink.Handle{}, "eth0")
	must(t, netlink.LinkSetDown(eth0))
	time.Sleep(repairMax + time.Second)
	must(t, netlink.LinkSetUp(eth0))
	wait.For(t, "the addresses answer", func() bool { return answers("10.0.0.9") && answers("fd00::9") })
	i.Stop()
	if r := i.Result(); !r.Normal {
		t.Errorf("the app has ended with %+v", r)
	}
	nothingLeft(t)
}

func TestBadAddressesFailTheStart(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	// The kernel sets up IPv6 on a new link in the background.
	wait.For(t, "the neighbour answers", func() bool { return answers("10.0.0.2") && answers("fd00::2") })
	var all sync.WaitGroup
	for ip, want := range map[config.FloatingIP]string{
		floating("10.9.0.9/24", ""):     "floating_ip 10.9.0.9: the address is outside every subnet",
		floating("fd09::9/64", ""):      "outside every subnet",
		floating("10.0.0.8/24", "eth7"): "interface eth7: Link not found",
		floating("10.0.0.1/24", ""):     "in use on this machine",
		floating("fd00::1/64", ""):      "in use on this machine",
		floating("10.0.0.2/24", ""):     "answers for it on eth0",
		floating("fd00::2/64", ""):      "answers for it on eth0",
	} {
		all.Go(func() {
			if got := refusal(ip); !strings.Contains(got, want) {
				t.Errorf("%v: got %q, want %q", ip, got, want)
			}
		})
	}
	all.Wait()
	if refusal(both[0], floating("10.9.0.9/24", "")) == "" {
		t.Error("the app has started with one of two addresses")
	}
	if r := (run.Go{Cleanup: beforeStart{Holder: &Holder{IPs: both}}}).Start(run.Start{}).Result(); !strings.Contains(r.Reason, "must be distributed") {
		t.Errorf("a local app: %s", r.Reason)
	}
	if nothingLeft(t); !has("10.0.0.1") || !has("fd00::1") {
		t.Error("the machine has lost its own address")
	}
	must(t, Check(floating("10.9.0.9/24", "eth0")))
}

func TestCheckNamesWhatTheNodeLacks(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	without := func(capability int) func() error {
		return func() error {
			header, data := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
			err := unix.Capget(&header, &data[0])
			data[0].Effective &^= 1 << capability
			return errors.Join(err, unix.Capset(&header, &data[0]))
		}
	}
	withoutNetfilter := func() error { // socket(_, _, NETLINK_NETFILTER) fails, as on a kernel without it
		filter := []unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, {Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_SOCKET, Jf: 3},
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 32}, {Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.NETLINK_NETFILTER, Jf: 1},
			{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPROTONOSUPPORT)}, {Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		}
		program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
		if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(program))); errno != 0 {
			return errno
		}
		return nil
	}
	for want, restrict := range map[string]func() error{
		"with CAP_NET_ADMIN": without(unix.CAP_NET_ADMIN), "and CAP_NET_RAW": without(unix.CAP_NET_RAW), "with nftables": withoutNetfilter,
	} {
		onOwnThread(func() {
			if err := errors.Join(restrict(), Check(both[0])); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
