//go:build linux

package chaos

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// In these faults the holder lives, and the nodes talk over eth0. The client comes over eth1 and a second switch, whose
// port for host 1 is q1. Host 1 is the best one, and holds the address before each fault.

const clientsAddress = "10.88.0.9"

type reachFault struct {
	what string
	// suffer causes and repairs the fault, and returns the client's gap.
	suffer func(*addressLab) time.Duration
}

func isBest(host int) bool  { return host == 1 }
func isWorse(host int) bool { return host != 1 }

var reachFaults = []reachFault{
	{"the checked service stops", func(l *addressLab) time.Duration {
		begun, best := time.Now(), l.net.hosts[1]
		l.must(os.Remove(l.startService(best)))
		l.served("the service has stopped", isWorse)
		l.startService(best)
		return time.Since(begun) // the old holder has answered pings, but had no service
	}},
	{"the holder's switch port stops forwarding", func(l *addressLab) time.Duration {
		defer l.setPorts("master br1", 1)
		return l.gapDuring(func() {
			l.setPorts("nomaster", 1)
			l.served("the port is blocked", isWorse)
		})
	}},
	{"the best host boots while its port is blocked for 10 s", func(l *addressLab) time.Duration {
		best := l.nodes[1]
		best.away = true
		l.setPorts("nomaster", 1)
		killAtOnce(l, best)
		l.must(best.host.run("", "ip", "addr", "flush", "to", clientsAddress+"/32"))
		l.served("a power loss", isWorse)
		return l.gapDuring(func() {
			l.start(best)
			time.Sleep(10 * time.Second)
			l.setPorts("master br1", 1)
			l.served("the port forwards", isBest)
		})
	}},
	{"the clients' switch is off for 6 s", func(l *addressLab) time.Duration {
		return l.gapDuring(func() {
			l.setPorts("down", 1, 2, 3)
			time.Sleep(6 * time.Second)
			l.setPorts("up", 1, 2, 3)
		})
	}},
}

func (l *addressLab) setPorts(how string, hosts ...int) {
	var batch strings.Builder
	for _, i := range hosts {
		fmt.Fprintf(&batch, "link set q%d %s\n", i, how)
	}
	l.must(l.net.hub.run(batch.String(), "ip", "-batch", "-"))
}

func (l *addressLab) gapDuring(fault func()) time.Duration {
	begun := time.Now()
	fault()
	time.Sleep(time.Second)
	l.served("the fault", func(int) bool { return true })
	gap, _ := l.pingers[0].judge(begun)
	return gap
}

// addClientNetwork gives a host its eth1, and the client a lane to it. Call it for host 1 first.
func (c *cluster) addClientNetwork(h *host) {
	plug := func(h *host) {
		c.must(c.net.hub.run(fmt.Sprintf("link add q%d type veth peer name eth1 address %s netns %d\nlink set q%[1]d master br1 up\n",
			h.i, macOf(16+h.i), h.init.Process.Pid), "ip", "-batch", "-"))
		c.must(h.run(fmt.Sprintf("addr add 10.88.0.10%d/24 dev eth1\nlink set eth1 up\n", h.i), "ip", "-batch", "-"))
	}
	if h.i == 1 {
		c.must(c.net.hub.run("link add br1 up type bridge\n", "ip", "-batch", "-"))
		plug(c.net.hosts[0])
	}
	plug(h)
	c.must(c.net.hosts[0].run(fmt.Sprintf("neigh replace 10.88.0.10%d lladdr %s dev eth1 nud permanent\nroute add default via 10.88.0.10%[1]d table %[1]d\nrule add fwmark %[1]d table %[1]d\n",
		h.i, macOf(16+h.i)), "ip", "-batch", "-"))
}

const trackingKeepalived = `
global_defs {
	script_user root
}
vrrp_script service {
	script "/usr/bin/test -e %s"
	interval 1
	fall 2
}
vrrp_instance one {
	interface eth1
	virtual_router_id 88
	priority %d
	advert_int 1
	virtual_ipaddress {
		10.88.0.9/24
	}
	track_script {
		service
	}
}
`

// newReachLab has the same check as trackingKeepalived. A file stands for the service of each host.
func newReachLab(t *testing.T) *addressLab {
	c := newCluster(t, plan{
		yaml: func(app func(string) string) string {
			return ranked + "apps:\n  one: " + app(", with: [four]") +
				"\n  four: {floating_ip: 10.88.0.9/24, health: {exec: [test, -e, SERVICE], interval: 1s, retries: 2}}\n"
		},
		before: func(c *cluster, m *member) {
			c.addClientNetwork(m.host)
			text, err := os.ReadFile(m.config)
			c.must(err)
			c.write(filepath.Base(m.config), strings.Replace(string(text), "SERVICE", c.startService(m.host), 1))
		},
	})
	settle := func() { c.does("reset", "one") } // without it, the app would not return to a node where it has failed
	return &addressLab{c, []*pinger{c.ping(t, clientsAddress)}, func(m *member) { c.boot(m.host.i) }, settle}
}

func (c *cluster) startService(h *host) (file string) { return c.write(h.name+".service", "") }

// TestExampleBlockedPort has the part that CI runs. The client is silent, so the nodes depend on each other's answers.
func TestExampleBlockedPort(t *testing.T) {
	needForExample(t)
	l := newReachLab(t)
	l.served("the start", isBest)
	l.setPorts("nomaster", 0, 1)
	wait.For(t, "another host has the address", func() bool {
		l.supervise()
		return slices.ContainsFunc(l.net.hosts[2:], func(h *host) bool {
			return h.run("", "sh", "-c", "ip addr | grep -F "+clientsAddress+"/") == nil
		})
	})
	l.setPorts("master br1", 0, 1)
	l.served("the port forwards", isBest)
	l.neverTwoHolders()
}

// TestAddressBesideKeepalivedWhileTheHolderLives prints the second table of "make chaos-address".
func TestAddressBesideKeepalivedWhileTheHolderLives(t *testing.T) {
	needKeepalived(t)
	labs := []*addressLab{newReachLab(t), keepalivedLabWith(t, func(c *cluster, h *host) string {
		c.addClientNetwork(h)
		return fmt.Sprintf(trackingKeepalived, c.startService(h), 102-h.i)
	}, clientsAddress)}
	var table strings.Builder
	table.WriteString("| fault | regent | keepalived |\n|---|---|---|\n")
	for _, f := range reachFaults {
		var cells [2]string
		var medians [2]time.Duration
		for i, l := range labs {
			var gaps []time.Duration
			for range max(*times, 1) {
				l.settle()
				l.served("the repair", isBest)
				time.Sleep(2*time.Second + rand.N(time.Second)) // any moment between two checks
				gaps = append(gaps, f.suffer(l))
			}
			medians[i] = median(gaps)
			cells[i] = fmt.Sprintf("%s (%s to %s)", seconds(medians[i]), seconds(slices.Min(gaps)), seconds(slices.Max(gaps)))
		}
		if medians[0] > medians[1]+2*time.Second {
			t.Errorf("%s: regent's gap is more than 2 s longer than keepalived's", f.what)
		}
		row := fmt.Sprintf("| %s | %s |\n", f.what, strings.Join(cells[:], " | "))
		t.Log(row)
		table.WriteString(row)
	}
	labs[0].neverTwoHolders()
	if *write {
		replace(t, "reach", table.String())
	}
}
