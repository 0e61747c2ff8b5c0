//go:build linux

package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var keepalived = flag.Bool("keepalived", false, "compare floating_ip with keepalived")

// addressFault hits the host that holds the addresses.
type addressFault struct {
	what  string
	short bool // CI runs it
	hit   func(*addressLab, *member)
}

func addressFaults() []addressFault {
	cutOff := func(l *addressLab, m *member) {
		l.net.cuts[link{0, m.host.i}], l.net.cuts[link{m.host.i, 0}] = true, true
		l.must(l.net.isolate(m.host.i))
	}
	return []addressFault{
		{"`kill -9` the main process", true, func(_ *addressLab, m *member) { send(syscall.SIGKILL, m.pid()) }},
		{"SIGSTOP all processes but the warden", false, func(_ *addressLab, m *member) {
			warden := m.warden()
			send(syscall.SIGSTOP, slices.DeleteFunc(m.host.pids(), func(pid int) bool { return pid == warden })...)
		}},
		{"kill all processes, restart after 1 s", false, func(l *addressLab, m *member) {
			killAtOnce(l, m)
			time.Sleep(time.Second)
			l.start(m)
		}},
		{"kill all processes", false, killAtOnce},
		{"`nft flush ruleset`, then freeze all processes", true, func(l *addressLab, m *member) {
			l.must(m.host.run("", "nft", "flush", "ruleset"))
			l.must(m.host.freeze(true))
		}},
		{"network cut", false, cutOff},
		{"cut from the peers only", true, func(l *addressLab, m *member) { l.must(l.net.isolate(m.host.i)) }},
		{"power loss", false, func(l *addressLab, m *member) {
			cutOff(l, m)
			killAtOnce(l, m)
			l.must(m.host.run("addr flush to 10.77.0.9/32\naddr flush to fd77::9/128\n", "ip", "-batch", "-"))
		}},
		{"SIGTERM, as in a reboot or an upgrade", false, func(_ *addressLab, m *member) { send(syscall.SIGTERM, m.pid()) }},
	}
}

// killAtOnce leaves no process the time to react to the death of another.
func killAtOnce(l *addressLab, m *member) {
	l.must(m.host.freeze(true))
	m.host.powerOff()
	l.must(m.wait(wait.Patience))
	l.must(m.host.freeze(false))
}

// addressLab is three hosts on which regent or keepalived holds an IPv4 and an IPv6 address.
type addressLab struct {
	*cluster
	pingers []*pinger
	start   func(*member)
	settle  func()
}

// newAddressLab runs a command with an IPv6 address, together with an app that is only an IPv4 address.
func newAddressLab(t *testing.T, p plan, moreKeys, moreApps string) *addressLab {
	p.yaml = func(app func(string) string) string {
		return equals + "apps:\n  four: {floating_ip: 10.77.0.9/24}\n  one: " + app(`, floating_ip: "fd77::9/64", with: [four`+moreKeys+`]`) + "\n" + moreApps
	}
	p.before = func(c *cluster, m *member) { c.addLanes(m.host) }
	c := newCluster(t, p)
	return &addressLab{c, []*pinger{c.ping(t, "10.77.0.9"), c.ping(t, "fd77::9")}, func(m *member) { c.boot(m.host.i) }, c.calm}
}

// supervise fails the test if a node has ended without a fault.
func (l *addressLab) supervise() {
	for _, m := range l.nodes[1:] {
		if !m.running() && !m.away {
			l.t.Fatalf("the node on %s has ended without a fault: %v", m.host.name, m.cmd.ProcessState)
		}
	}
}

// holder waits until the same host alone answers for all addresses, and serves the client.
func (l *addressLab) holder() (i int) {
	l.t.Helper()
	begun := time.Now()
	wait.Seeing(l.t, "one host has all addresses", func() (string, bool) {
		l.supervise()
		i = 0
		for _, p := range l.pingers {
			rounds := p.since(begun)
			if len(rounds) == 0 {
				return "no ping yet", false
			}
			last := rounds[len(rounds)-1]
			if all := last.holders(); !last.answered[0] || len(all) != 1 || i != 0 && i != all[0] {
				return fmt.Sprint(p.ip, " answers on these lanes: ", last.answered), false
			}
			i = last.holders()[0]
		}
		return "", true
	})
	return i
}

func (l *addressLab) served(what string, wanted func(host int) bool) {
	l.t.Helper()
	begun := time.Now()
	for _, p := range l.pingers {
		wait.For(l.t, fmt.Sprint(p.ip, " answers after: ", what), func() bool {
			l.supervise()
			return p.serves(begun, wanted)
		})
	}
}

// suffer measures a fault until some time after the failover, and then repairs the host. The results are those of the worst address.
func (l *addressLab) suffer(f addressFault, watch time.Duration) (gap, overlap time.Duration) {
	l.t.Helper()
	old := l.nodes[l.holder()]
	begun, boots := time.Now(), old.boots
	old.away = true
	f.hit(l, old)
	l.served(f.what, func(i int) bool { return i != old.host.i || old.boots > boots })
	time.Sleep(watch)
	l.served(f.what, func(int) bool { return true }) // a restarted keepalived answers for a moment, and its gap begins only then
	for _, p := range l.pingers {
		g, o := p.judge(begun)
		gap, overlap = max(gap, g), max(overlap, o)
	}
	if old.boots == boots {
		killAtOnce(l, old)
		l.must(l.net.heal())
		l.start(old)
	}
	l.supervise()
	l.settle()
	return gap, overlap
}

// suffers repeats suffer.
func (l *addressLab) suffers(f addressFault, times int, watch time.Duration) (gaps, overlaps []time.Duration) {
	for range times {
		if holder := l.holder(); l.obs != nil {
			l.witnessed()
			l.led(holder, false) // as in a cluster at rest
		}
		time.Sleep(quiet + rand.N(time.Second)) // any moment between two renewals or advertisements
		gap, overlap := l.suffer(f, watch)
		gaps, overlaps = append(gaps, gap), append(overlaps, overlap)
	}
	return gaps, overlaps
}

func (l *addressLab) neverTwoHolders() {
	l.t.Helper()
	for _, p := range l.pingers {
		if _, overlap := p.judge(time.Time{}); overlap > 0 {
			promise.Broken(l.t, "two hosts have answered for %v for %v", p.ip, overlap)
		}
	}
}

// TestExampleFloatingIP has the faults of an address that CI runs.
func TestExampleFloatingIP(t *testing.T) {
	needForExample(t)
	l := newAddressLab(t, sharedDisk, ", checked", "  checked: {floating_ip: {address: 10.77.0.10, interface: eth0}, ready: {exec: ['true']}}\n")
	l.pingers = append(l.pingers, l.ping(t, "10.77.0.10"))
	for _, f := range addressFaults() {
		if f.short {
			gap, _ := l.suffer(f, 0)
			t.Logf("%s: no answer for %s s", f.what, seconds(gap))
		}
	}

	holder := l.holder()
	same := func(i int) bool { return i == holder }
	l.must(l.net.hosts[holder].run("addr del 10.77.0.9/32 dev eth0\naddr del fd77::9/128 dev eth0\n", "ip", "-batch", "-"))
	l.served("somebody has removed it", same)

	l.must(l.volumes[0].freeze(true))
	time.Sleep(lease.TTL + lease.Renew)
	l.served("a stall of the store that is longer than the lease", same)
	l.must(l.volumes[0].freeze(false))

	l.supervise()
	l.calm()
	holder = holder%3 + 1
	l.takeOver("one", holder)
	l.served("a takeover", same)
	l.does("stop", "one", "--group")
	l.neverTwoHolders()
	l.verify()
	for _, h := range l.net.hosts[1:] {
		wait.For(t, "the address is gone from "+h.name, func() bool { return !hasAddress(h) })
	}
}

func needKeepalived(t *testing.T) {
	if !*keepalived {
		t.Skip("SKIPPED: needs root and keepalived: make chaos-address")
	}
	keepalivedIsInstalled(t)
	need(t)
}

func keepalivedIsInstalled(t *testing.T) {
	if _, err := exec.LookPath("keepalived"); err != nil {
		t.Fatal("keepalived is missing. Run: apt-get install keepalived")
	}
}

// TestAddressBesideKeepalived prints the table of "make chaos-address".
func TestAddressBesideKeepalived(t *testing.T) {
	needKeepalived(t)
	labs := []*addressLab{newAddressLab(t, plan{}, "", ""), newKeepalivedLab(t, "1")}
	var table strings.Builder
	table.WriteString("| fault | regent | keepalived |\n|---|---|---|\n")
	for _, f := range addressFaults() {
		var cells [2]string
		var medians [2]time.Duration
		for i, l := range labs {
			gaps, overlaps := l.suffers(f, max(*times, 3), time.Second)
			if cells[i] = "two holders"; slices.Max(overlaps) < 500*time.Millisecond {
				medians[i] = median(gaps)
				cells[i] = fmt.Sprintf("%s (%s to %s)", seconds(medians[i]), seconds(slices.Min(gaps)), seconds(slices.Max(gaps)))
			}
		}
		if medians[1] > 0 && medians[0] > medians[1] {
			cells[0] += ", slower"
		}
		row := fmt.Sprintf("| %s | %s |\n", f.what, strings.Join(cells[:], " | "))
		t.Log(row)
		table.WriteString(row)
	}
	labs[0].neverTwoHolders()
	t.Logf("seconds without an answer, median and range:\n%s", table.String())
	if *write {
		replace(t, "address", table.String())
	}
}

// keepalivedConfig has priorities around the default of 100. Like regent's equal nodes, it does not move the addresses back.
const keepalivedConfig = `
vrrp_instance one {
	interface eth0
	virtual_router_id 77
	priority %d
	version %d
	advert_int %s
	nopreempt
	virtual_ipaddress {
		10.77.0.9/24
	}
	virtual_ipaddress_excluded {
		fd77::9/64
	}
}
`

// newKeepalivedLab takes the seconds between two advertisements.
func newKeepalivedLab(t *testing.T, interval string) *addressLab {
	version := 2
	if strings.Contains(interval, ".") { // the default version of VRRP has only whole seconds
		version = 3
	}
	return keepalivedLabWith(t, func(c *cluster, h *host) string {
		c.addLanes(h)
		return fmt.Sprintf(keepalivedConfig, 102-h.i, version, interval)
	}, "10.77.0.9", "fd77::9")
}

// keepalivedLabWith takes a function that prepares a host, and returns its configuration.
func keepalivedLabWith(t *testing.T, prepare func(*cluster, *host) string, addresses ...string) *addressLab {
	c := &cluster{t: t, dir: t.TempDir(), nodes: []*member{nil}}
	t.Cleanup(c.close)
	open.mu.Lock()
	open.clusters[c] = true
	open.mu.Unlock()
	var err error
	c.net, err = newNetwork(c.dir, 3, false)
	c.must(err)
	l := &addressLab{cluster: c, settle: func() { time.Sleep(4 * time.Second) }}
	l.start = func(m *member) {
		c.must(m.host.run("", "mount", "-t", "tmpfs", "run", "/run")) // without the old pid files
		cmd, end := exec.Command("keepalived", "--dont-fork", "--use-file", m.config), make(chan struct{})
		c.must(m.host.start(cmd))
		m.cmd, m.end, m.boots, m.away = cmd, end, m.boots+1, false
		go func() { _ = cmd.Wait(); close(end) }()
	}
	for _, h := range c.net.hosts[1:] {
		c.nodes = append(c.nodes, &member{host: h, config: c.write(h.name+".conf", prepare(c, h))})
		l.start(c.nodes[h.i])
	}
	for _, address := range addresses {
		l.pingers = append(l.pingers, c.ping(t, address))
	}
	return l
}
