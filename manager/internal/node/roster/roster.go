// Package roster knows who the voters are, and where their servers listen. A node uses the newest roster from its disk, from
// other voters and from the store. Its configuration counts only if there is none, at the first boot of the cluster.
package roster

import (
	"cmp"
	"hash/crc32"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Settings are what a Roster needs.
type Settings struct {
	Self      node.Name
	Process   policy.Nonce
	Cluster   bus.Cluster
	Config    *config.Config
	Addresses []config.Address // of all nodes of the configuration
	Guess     voters.Roster    // the voters if the cluster boots for the first time
	Dir       string
	Keys      *cred.CurrentAuthority
	Log       *slog.Logger
	Server    func() *embedded.Server // the result is nil if this node is not a voter

	Listen, ClusterListen string // the flags; may be empty
}

// Roster is this node's copy of the list of voters.
type Roster struct {
	Settings
	News chan struct{} // has a value if there may be something to do

	value atomic.Pointer[voters.Roster]
	heard atomic.Pointer[voters.Heard]

	machines atomic.Pointer[config.Config] // has only hosts and addresses; nil until a reload

	ownIP atomic.Pointer[string] // see chooseOwnIP; nil: none
}

// New returns a roster that has only the guess.
func New(s Settings) *Roster {
	r := &Roster{Settings: s, News: make(chan struct{}, 1)}
	r.value.Store(&s.Guess)
	return r
}

// Latest is like Get. The pointer changes with the roster.
func (r *Roster) Latest() *voters.Roster { return r.value.Load() }

// Get returns the roster; it is empty with an external NATS, and if r is nil.
func (r *Roster) Get() voters.Roster {
	if r == nil {
		return voters.Roster{}
	}
	return *r.value.Load()
}

// Seated reports whether the roster names this node.
func (r *Roster) Seated() bool {
	_, ok := r.Get().Seat(r.Self)
	return ok
}

// Quorum reports whether this node's server sees a leader.
func (r *Roster) Quorum() bool {
	server := r.Server()
	return server != nil && server.Leader() != ""
}

// Wake puts a value into News.
func (r *Roster) Wake() { async.Offer(r.News, struct{}{}) }

// Learn takes a roster if it is newer. If trusted is set, it also takes the roster of another cluster
// with the same name and cookie.
func (r *Roster) Learn(next voters.Roster, trusted bool) {
	for next.Check() == nil {
		old := r.value.Load()
		if !next.Supersedes(*old) && (!trusted || !next.Foreign(*old)) {
			return
		}
		if r.value.CompareAndSwap(old, &next) {
			r.Wake()
			return
		}
	}
}

// Seats returns the seats with the addresses that this node dials.
func (r *Roster) Seats(of voters.Roster) (seats []voters.Seat) {
	for _, s := range of.Seats {
		seats = append(seats, voters.Seat(cmp.Or(r.machines.Load(), r.Config).Override(config.Address(s))))
	}
	return seats
}

// FixedAddresses returns the addresses that only a restart can change: those of the voters, and this node's own.
func (r *Roster) FixedAddresses() []config.Address {
	all := []config.Address{r.Config.OwnAddress(r.Self, r.Addresses)}
	if r.Seated() {
		all = nil
	}
	for _, s := range r.Seats(r.Get()) {
		all = append(all, config.Address(s))
	}
	return all
}

// Reload takes the hosts and addresses of machines that may become voters. The present voters keep theirs.
func (r *Roster) Reload(c *config.Config) {
	old, next := cmp.Or(r.machines.Load(), r.Config), &config.Config{Hosts: map[string]string{}, Addresses: map[node.Name]config.Address{}}
	maps.Copy(next.Hosts, c.Hosts)
	maps.Copy(next.Addresses, c.Addresses)
	for _, n := range append(r.Get().Seated(), r.Self) {
		next.Hosts[n.Host()], next.Addresses[n] = old.Hosts[n.Host()], old.Addresses[n]
	}
	r.machines.Store(next)
}

// URLs returns the servers for clients: this node's own first, and those that are about to stop last.
func (r *Roster) URLs() (urls []string) {
	now := r.Get()
	rank := func(s voters.Seat) int {
		switch {
		case s.Node == r.Self:
			return 0
		case slices.Contains(now.Target(), s.Node):
			return 1
		}
		return 2
	}
	seats := r.Seats(now)
	if _, seated := now.Seat(r.Self); !seated && len(seats) > 0 { // so the clients spread over the voters
		first := int(crc32.ChecksumIEEE([]byte(r.Self)) % uint32(len(seats)))
		seats = slices.Concat(seats[first:], seats[:first])
	}
	slices.SortStableFunc(seats, func(a, b voters.Seat) int { return rank(a) - rank(b) })
	for _, s := range seats {
		urls = append(urls, "tls://"+s.Client)
	}
	return urls
}

// URLsForApps returns all servers for apps on this host: this node's server stops with the node.
func (r *Roster) URLsForApps() []string {
	urls := r.URLs()
	if server := r.Server(); server != nil && r.Seated() {
		urls[0] = server.ClientURL()
	}
	return urls
}

// Peers returns the seats as a server needs them.
func (r *Roster) Peers(of voters.Roster) (peers []embedded.Peer) {
	for _, s := range r.Seats(of) {
		peers = append(peers, embedded.Peer{Name: string(s.Node), ClusterAddr: s.Cluster})
	}
	return peers
}

// Replicas returns how many copies a new bucket gets. It is 0 with an external NATS.
func (r *Roster) Replicas() int { return r.Get().NewBucketReplicas() }
