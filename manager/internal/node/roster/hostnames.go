package roster

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// What if a host name has no address? No such name ends a node. The node uses the last address
// that it has seen, also after a restart, and asks again at each dial.

const (
	hostsFile    = "hosts.json"
	lookupMax    = 500 * time.Millisecond
	FirstBootMax = 6 * time.Second // the resolver needs 5 s to skip a silent DNS server
	hintHost     = "correct the name in DNS or /etc/hosts. Or give the address with --host NAME=ADDRESS, in REGENT_HOSTS, or under the configuration key hosts"
)

// Machines returns the resolver for the port map. A host without an address counts as a machine of its own.
// Only the first boot waits for a slow DNS: later, the voters have stored their ports.
func Machines(c *config.Config, self node.Name, dir string) func(host string) (string, error) {
	var earlier map[string][]string
	if _, err := disk.ReadJSON(filepath.Join(dir, hostsFile), &earlier); err == nil {
		resolve.Recall(earlier)
	}
	within := lookupMax
	if _, err := os.Stat(filepath.Join(dir, File)); err != nil {
		within = FirstBootMax
	}
	var hosts []string
	for _, n := range append(c.Nodes(), self) {
		if a := c.Addresses[n]; a.Client == "" || a.Cluster == "" {
			hosts = append(hosts, cmp.Or(c.Hosts[n.Host()], n.Host()))
		}
	}
	found := resolve.All(context.Background(), within, hosts...)
	return func(host string) (string, error) { return append(found[host], host)[0], nil }
}

// hosts returns the hosts of the voters, and those of the port map.
func (r *Roster) hosts() (voters, all []string) {
	for _, s := range r.Seats(r.Get()) {
		voters = append(voters, hostOf(s.Client), hostOf(s.Cluster))
	}
	for _, a := range r.Addresses {
		all = append(all, hostOf(a.Client))
	}
	return voters, slices.Compact(slices.Sorted(slices.Values(append(all, voters...))))
}

// LookUp returns the addresses of each host that has some. It waits for a slow DNS.
func LookUp(ctx context.Context, hosts []string) map[string][]string {
	return resolve.All(ctx, FirstBootMax, hosts...)
}

// KeepHosts stores the addresses of the voters for the next boot, and warns once of each voter without an address.
func (r *Roster) KeepHosts(ctx context.Context) {
	stored, warned := map[string][]string{}, map[string]bool{}
	unsaved := false
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, time.Minute) {
		hosts, _ := r.hosts()
		found := LookUp(ctx, hosts)
		for _, host := range hosts {
			if found[host] == nil && !warned[host] && ctx.Err() == nil {
				warned[host] = true
				r.Log.Warn("the host of a voter has no address: the node keeps asking", "host", host, "hint", hintHost)
			}
		}
		maps.DeleteFunc(found, func(host string, addrs []string) bool { return addrs[0] == host })
		if !maps.EqualFunc(found, stored, slices.Equal) {
			text, _ := json.Marshal(found) // texts can always be encoded
			err := disk.Replace(filepath.Join(r.Dir, hostsFile), text)
			if err == nil {
				stored = found
			} else if !unsaved {
				r.Log.Warn("can't keep the addresses of the voters on disk: the node keeps trying", "err", err)
			}
			unsaved = err != nil
		}
		bus.SleepToBeat(ctx, pause)
	}
}
