//go:build linux

package install

// The recipes of docs/sites.md for a provider's address and for a DNS record.

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

const rentedAddress = "203.0.113.9"

// inLab replaces the page's API and public addresses with those of the test machines.
var inLab = strings.NewReplacer("https://api.example.com", "http://10.0.0.99:8000", "ns1.example.com", "10.0.0.99",
	"192.0.2.1", "10.0.0.1", "198.51.100.2", "10.0.0.2", "203.0.113.3", "10.0.0.3")

var fenced = regexp.MustCompile("(?s)```\\w*\n(.*?)```")

// siteRecipe returns the blocks under a heading of the page.
func siteRecipe(t *testing.T, heading string, want int) (blocks []string) {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "docs/sites.md"), "## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, match := range fenced.FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, inLab.Replace(match[1]))
	}
	if len(blocks) != want {
		t.Fatalf("the section %q has %d blocks, want %d", heading, len(blocks), want)
	}
	return blocks
}

// rented is a cluster whose nginx answers with the name of its machine.
type rented struct {
	*cluster
	config string
}

func rent(t *testing.T, settings string) rented {
	c, config := installed(t)
	c.writeConfig(t, config+settings)
	for _, m := range c.all {
		m.asRoot(t, "echo served by "+m.name+" >/var/www/html/index.html; systemctl restart regent")
	}
	return rented{c, config + settings}
}

func (r rented) put(t *testing.T, mode, path, text string) {
	for _, m := range r.all {
		m.run(t, "sudo sh -c 'cat >"+path+"; chmod "+mode+" "+path+"'", text)
	}
}

func (r rented) apply(t *testing.T, example string) {
	t.Helper()
	r.edit(t, guide.Example{Config: example}.AddTo(r.config))
	r.a.awaits(t, "sudo regent status --check", "all is well")
	r.a.despite(t, electing, "sudo regent apply cluster.yaml --yes")
}

// provider is the mock of an API that routes the hub's packets for one address to one machine.
type provider struct {
	hub *machine

	mu      sync.Mutex
	holder  string
	changes int
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r.Header.Get("Authorization") != "Bearer good" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if r.Method == http.MethodPut {
		name, _ := io.ReadAll(r.Body)
		via := map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}[string(name)]
		if out, err := p.hub.tryAs("root", "ip route replace "+rentedAddress+" via "+via); err != nil {
			http.Error(w, out, http.StatusBadRequest)
			return
		}
		p.holder = string(name)
		p.changes++
	}
	fmt.Fprint(w, p.holder)
}

func (p *provider) changed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.changes
}

func startProvider(t *testing.T, hub *machine) *provider {
	var listener net.Listener
	var err error
	hub.inNetwork(t, func() { listener, err = net.Listen("tcp", "10.0.0.99:8000") })
	rig.Check(t, err)
	p := &provider{hub: hub}
	server := &http.Server{Handler: p}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return p
}

func TestSitesGuideAddress(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const get = "curl -fsS -m 5 http://" + rentedAddress
	recipe := siteRecipe(t, "How do I move a provider's address?", 3)
	r := rent(t, rig.LongLease)
	api := startProvider(t, r.hub)
	r.put(t, "755", "/usr/local/bin/point-address", recipe[0])
	r.put(t, "600", "/etc/point-address.token", "Authorization: Bearer good\n")
	follows := func(m *machine) {
		t.Helper()
		r.a.despite(t, electing, "sudo regent takeover web --to regent@"+m.name)
		equal(t, "the page after a takeover", r.hub.run(t, get), "served by "+m.name)
	}

	t.Log("each machine has the address all the time")
	for _, m := range r.all {
		m.asRoot(t, "ip address add "+rentedAddress+"/32 dev lo")
	}
	r.apply(t, recipe[1])
	r.hub.awaits(t, get, "served by a")
	follows(r.b)

	t.Log("the script changes only what is wrong")
	before := api.changed()
	r.b.asRoot(t, "REGENT_NODE=regent@b point-address")
	if after := api.changed(); after != before {
		t.Errorf("the script made %d changes, although the address was right", after-before)
	}
	follows(r.a)

	t.Log("only the owner has the address")
	for _, m := range r.all {
		m.asRoot(t, "ip address delete "+rentedAddress+"/32 dev lo")
	}
	r.apply(t, recipe[2])
	r.hub.awaits(t, get, "served by a")
	follows(r.c)
	r.a.fails(t, "ip -brief address | grep "+rentedAddress, "")

	t.Log("a bad token fails the check, and the app stays")
	r.c.asRoot(t, "echo 'Authorization: Bearer bad' >/etc/point-address.token")
	r.a.awaits(t, "! sudo regent status --check", "error: 401")
	equal(t, "the page", r.hub.run(t, get), "served by c")
}

// askByName is a client without a cache.
const askByName = `address=$(dig +short +time=1 @10.0.0.99 www.example.com); curl -fsS --connect-timeout 0.3 -m 5 "http://${address:?}"`

// followName starts BIND on the hub, and lets its record follow nginx.
func (r rented) followName(t *testing.T) {
	recipe := siteRecipe(t, "How do I let a DNS record follow my app?", 3)
	key := r.hub.asRoot(t, "tsig-keygen web")
	r.hub.asRoot(t, fmt.Sprintf(`mkdir /srv/dns; cd /srv/dns
		printf '$TTL 30\n@ SOA ns1 root 1 60 60 60 30\n@ NS ns1\nns1 A 10.0.0.99\n' >zone
		echo '%s
		options { directory "/srv/dns"; recursion no; dnssec-validation no; notify no; };
		zone example.com { type primary; file "zone"; %s };' >named.conf
		systemd-run named -g -n 1 -c /srv/dns/named.conf`, key, recipe[1]))
	r.hub.awaits(t, "dig +short @10.0.0.99 ns1.example.com", "10.0.0.99")
	r.put(t, "755", "/usr/local/bin/point-name", recipe[0])
	r.put(t, "600", "/etc/point-name.key", key+"\n")
	r.apply(t, recipe[2])
	r.hub.awaits(t, askByName, "served by a")
}

func TestSitesGuideName(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	r := rent(t, rig.LongLease)
	r.followName(t)
	r.a.despite(t, electing, "sudo regent takeover web --to regent@c")
	r.hub.awaits(t, askByName, "served by c")

	t.Log("the script changes only what is wrong, so it needs no key now")
	r.c.asRoot(t, "rm /etc/point-name.key; REGENT_NODE=regent@c point-name")

	t.Log("the owner repairs a late call of another machine")
	r.c.run(t, "sudo sh -c 'cat >/etc/point-name.key'", r.a.asRoot(t, "cat /etc/point-name.key")+"\n")
	r.a.asRoot(t, "REGENT_NODE=regent@a point-name")
	r.hub.awaits(t, askByName, "served by c")
}

func TestBenchDistantName(t *testing.T) {
	needBench(t)
	const losses, limit = 5, 10 * time.Second
	r := rent(t, "")
	for _, m := range r.all {
		r.delayLink(t, m, 20*time.Millisecond, 2500)
	}
	r.followName(t)
	var times []string
	for range losses {
		r.awaitCalm(t)
		r.hub.awaits(t, askByName, "served by a")
		r.withoutPower(t, r.a, func(lost time.Time) {
			r.hub.awaits(t, askByName, "served by b")
			took := time.Since(lost)
			if took > limit {
				t.Errorf("the client was served again after %v, want at most %v", took, limit)
			}
			times = append(times, fmt.Sprintf("%.1f", took.Seconds()))
		})
		r.hub.asRoot(t, "ip link set to-a master br-a")
		r.hub.awaits(t, askByName, "served by a")
	}
	publish(t, "distant name", 1, [][]string{{"3s (default)", strings.Join(times, ", ")}}, "`lease`", "served again after each power loss, s")
}
