package roster

import (
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

func TestAContainerGetsTheOwnServerOrElseTheOtherVoters(t *testing.T) {
	seats := []voters.Seat{{Node: "n@a", Client: "a:1"}, {Node: "n@b", Client: "b:1"}, {Node: "n@c", Client: "c:1"}}
	const all = "tls://a:1,tls://b:1,tls://c:1"
	for name, c := range map[string]struct {
		own           node.Name
		ipOfB, others string
		want          string
	}{
		"a voter":                      {"n@b", "10.0.0.2", "10.0.0.9", "tls://b:1"},
		"no voter":                     {"", "10.0.0.2", "10.0.0.9", all},
		"a voter behind NAT":           {"n@b", "192.0.2.2", "10.0.0.9", all},
		"the own name means 127.0.1.1": {"n@b", "127.0.1.1", "10.0.0.9", "tls://10.0.0.2:1"},
		"all voters on the loopback":   {"n@b", "127.0.0.1", "127.0.0.1", ""},
	} {
		ips := map[string][]string{"a": {c.others}, "b": {c.ipOfB}, "c": {c.others}}
		urls := urlsForContainers(seats, c.own, "10.0.0.2", func(host string) []string { return ips[host] }, func(ip string) bool { return ip == "10.0.0.2" })
		if got := strings.Join(urls, ","); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestTheCertificateOfANamedServerHasTheAddressForContainers(t *testing.T) {
	r := New(Settings{Self: "n@b", Config: &config.Config{Hosts: map[string]string{"b": "name-of-b"}}})
	hosts := r.ServerOptions(voters.Seat{Node: "n@b", Client: "name-of-b:1", Cluster: "name-of-b:2"}).Hosts
	ip := r.ownIP.Load()
	if ip == nil {
		t.Skip("SKIPPED: this machine has only loopback addresses")
	}
	if !slices.Contains(hosts, *ip) || !isOnThisMachine(*ip) {
		t.Errorf("containers get %s, and the certificate has %v", *ip, hosts)
	}
}
