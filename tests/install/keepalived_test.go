//go:build linux

package install

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

// TestKeepalivedGuide applies each example of docs/keepalived.md in turn, and lets its addresses move.
func TestKeepalivedGuide(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, config := installed(t)
	config += rig.LongLease
	c.writeConfig(t, config)
	for _, m := range c.all {
		m.run(t, "sudo systemctl restart regent")
	}
	apply := func(heading string) {
		t.Helper()
		_, section, _ := strings.Cut(read(t, "docs/keepalived.md"), "## "+heading+"\n")
		c.edit(t, guide.Opening(section).AddTo(config))
		c.a.awaits(t, "sudo regent status --check", "all is well")
		c.a.despite(t, electing, "sudo regent apply cluster.yaml --yes")
	}
	has := func(m *machine, addresses ...string) {
		t.Helper()
		for _, address := range addresses {
			m.awaits(t, "ip -brief address", " "+address+"/")
		}
	}

	t.Log("the address follows a process named haproxy")
	for _, m := range c.all {
		m.run(t, "cp /bin/sleep haproxy; sudo systemd-run --unit front $PWD/haproxy infinity")
	}
	apply("How do I put an address in front of HAProxy?")
	has(c.a, "10.0.0.9")
	c.a.run(t, "sudo systemctl stop front")
	has(c.b, "10.0.0.9")
	c.a.fails(t, "sudo regent status --check", "regent@a")
	c.a.run(t, "sudo systemd-run --unit front $PWD/haproxy infinity")
	has(c.a, "10.0.0.9")

	t.Log("among equal nodes it stays where it is")
	apply("How do I keep the address from moving back?")
	c.a.run(t, "sudo regent drain regent@a; sudo regent undrain regent@a")
	c.a.awaits(t, "sudo regent status --check", "all is well")
	c.a.fails(t, "ip -brief address | grep 10.0.0.9/", "")
	c.a.run(t, "sudo regent takeover front --to regent@a")
	has(c.a, "10.0.0.9")

	t.Log("two addresses move if one link is lost")
	c.hub.run(t, "sudo ip link add br1 up type bridge; sudo ip address add 192.0.2.1/24 dev br1")
	for i, m := range c.all {
		rig.Check(t, exec.Command("ip", "link", "add", "eth1", "netns", m.pid, "type", "veth", "peer", "name", "out-"+m.name, "netns", c.hub.pid).Run())
		c.hub.run(t, "sudo ip link set out-"+m.name+" master br1 up")
		m.run(t, fmt.Sprintf("sudo ip link set eth1 up; sudo ip address add 192.0.2.%d/24 dev eth1", i+2))
	}
	apply("How do I move addresses on two networks together?")
	has(c.a, "10.0.0.9", "192.0.2.9")
	c.hub.run(t, "sudo ip link set out-a down")
	has(c.b, "10.0.0.9", "192.0.2.9")
	c.hub.run(t, "sudo ip link set out-a up")

	t.Log("the default route moves with a gateway")
	c.edit(t, config)
	c.a.despite(t, electing, "sudo regent apply cluster.yaml --yes")
	for _, m := range c.all {
		m.run(t, "sudo ip address flush dev eth1")
	}
	apply("How do I run a gateway?")
	const route = "default via 192.0.2.1 dev eth1"
	c.a.run(t, "sudo regent drain regent@a; sudo regent drain regent@b")
	has(c.c, "10.0.0.254", "192.0.2.9")
	c.c.run(t, "sudo ip route delete default")
	c.c.awaits(t, "ip route", route)
	c.a.run(t, "sudo regent undrain regent@b; sudo regent takeover gateway --to regent@b")
	contains(t, c.b.run(t, "ip route"), route)
	c.c.fails(t, "ip route | grep default", "")
}
