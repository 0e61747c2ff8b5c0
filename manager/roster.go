package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// How does a node know the voters? It uses the newest roster from its disk, from other voters and from
// the store. Its configuration counts only if there is none, at the first boot of the cluster.

const (
	rosterFile  = "voters.json"
	serverDir   = "nats"
	askPeerMax  = time.Second      // for a connection to another node, and its answer
	askFarMax   = 5 * time.Second  // the same for a node that is no voter, and gets no answer sooner: it may be far away
	searchEvery = 2 * time.Second  // while the node lacks a session or a voter
	formerEvery = 15 * time.Second // while the voter that was once the only one has no seat
	searchMax   = 8                // addresses from the configuration that one repeated search tries
)

// roster is this node's copy of the list of voters.
type roster struct {
	self      node.Name
	process   policy.Nonce
	cluster   bus.Cluster
	config    *Config
	addresses []config.Address // of all nodes of the configuration
	dir       string
	keys      *cred.CurrentAuthority
	log       *slog.Logger
	news      chan struct{}           // has a value if there may be something to do
	server    func() *embedded.Server // nil: this node is not a voter

	value atomic.Pointer[voters.Roster]
	heard atomic.Pointer[voters.Heard]
}

// quorum reports whether this node's server sees a leader.
func (r *roster) quorum() bool {
	server := r.server()
	return server != nil && server.Leader() != ""
}

// lastHeard returns the result of the last search, if it is recent.
func (r *roster) lastHeard() voters.Heard {
	if heard := r.heard.Load(); heard != nil && time.Since(heard.At) < 3*searchEvery {
		return *heard
	}
	return voters.Heard{}
}

// lostDisks returns the voters that have lost their disks if no majority has its data, and all voters that have
// answered. It needs no routes between the voters.
func (r *roster) lostDisks() (lost, answered []node.Name) {
	now, disks := r.get(), map[node.Name]string{}
	maps.Copy(disks, r.lastHeard().Disks)
	if server := r.server(); server != nil { // the first search runs before this server starts
		disks[r.self] = server.DiskID()
	}
	return now.LostDisks(disks), slices.DeleteFunc(now.Seated(), func(n node.Name) bool { return disks[n] == "" })
}

// get returns the roster; it is empty with an external NATS.
func (r *roster) get() voters.Roster {
	if v := r.value.Load(); v != nil {
		return *v
	}
	return voters.Roster{}
}

func (r *roster) seated() bool {
	_, ok := r.get().Seat(r.self)
	return ok
}

func (r *roster) wake() {
	select {
	case r.news <- struct{}{}:
	default:
	}
}

// learn takes a roster if it is newer. If trusted is set, it also takes the roster of another cluster
// with the same name and cookie.
func (r *roster) learn(next voters.Roster, trusted bool) {
	for next.Check() == nil {
		old := r.value.Load()
		if !next.Supersedes(*old) && (!trusted || !next.Foreign(*old)) {
			return
		}
		if r.value.CompareAndSwap(old, &next) {
			r.wake()
			return
		}
	}
}

// open finds the voters before the node starts a server. A node that is no voter waits until it reaches one.
func (r *roster) open(ctx context.Context, p *plan) error {
	first, stored := p.guess, voters.Roster{}
	if own := slices.IndexFunc(r.addresses, func(a config.Address) bool { return a.Node == r.self }); own >= 0 && embedded.WasStandalone(filepath.Join(r.dir, serverDir)) {
		first = voters.Guess([]voters.Seat{voters.Seat(r.addresses[own])})
	}
	r.value.Store(&first)
	if found, err := readJSON(filepath.Join(r.dir, rosterFile), &stored); found && cmp.Or(err, stored.Check()) != nil {
		r.log.Warn("the list of voters on this node's disk is damaged: the node asks the other nodes", "file", rosterFile, "err", cmp.Or(err, stored.Check()))
	} else {
		r.learn(stored, false)
	}
	for warned := false; ; warned = true {
		reached, err := r.search(ctx, len(r.addresses))
		switch now := r.get(); {
		case err != nil:
			return err
		case len(now.Seats) == 0 && p.noVoters != nil:
			return p.noVoters
		case reached || r.seated():
			if listed, _ := r.config.Voters(r.self); len(r.config.Servers) > 0 && !slices.Equal(listed, now.Target()) {
				r.log.Warn("the key servers counts only at the first boot: the voters are "+voters.List(now.Target()), "hint", "write these voters into the file. Only if the file is right, run: "+voters.Command(listed))
			}
			return nil
		case !warned:
			r.log.Warn("waiting for a NATS server", "voters", voters.List(now.Seated()), "hint", "do the voters run, and do their host names have addresses? Run: regent doctor")
		}
		if !agent.Sleep(ctx, 100*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// search asks all voters for a newer roster. It also tries random addresses of the configuration; others says how many.
// It reports whether the server of a voter has answered.
func (r *roster) search(ctx context.Context, others int) (reached bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askFarMax)
	defer cancel()
	known := r.urls()
	urls := slices.Clone(known)
	for _, i := range rand.Perm(len(r.addresses))[:min(others, len(r.addresses))] {
		urls = append(urls, "tls://"+r.addresses[i].Client)
	}
	for _, former := range r.get().FormerAlone() {
		if r.seated() { // see voters.Roster.Displaces
			urls = append(urls, "tls://"+r.config.Override(config.Address(former)).Client)
		}
	}
	slices.Sort(urls)
	urls = slices.Compact(urls)
	heard := &voters.Heard{At: time.Now(), Disks: map[node.Name]string{}}
	late := map[string]node.Name{} // by URL: the voters that have neither answered nor refused the connection
	for _, s := range r.seats(r.get()) {
		late["tls://"+s.Client] = s.Node
	}
	defer func() {
		for _, n := range late {
			heard.NoteLate(n, r.lastHeard())
		}
		r.heard.Store(heard)
	}()
	type result struct {
		url     string
		from    node.Name // empty: there was no answer
		reached bool
		answer
		nameTaken bool
	}
	results := make(chan result, len(urls))
	for _, url := range urls {
		go func() {
			from, a, err := r.askAt(ctx, url)
			results <- result{url, from, (err == nil || errors.Is(err, bus.ErrRefused)) && slices.Contains(known, url), a, errors.Is(err, ErrNameTaken)}
		}()
	}
	usualTime, overdue := time.After(askPeerMax), false
	for open := len(urls); open > 0 && !(overdue && (reached || r.seated())); {
		select {
		case <-ctx.Done():
			return reached, nil
		case <-usualTime:
			overdue = true
		case found := <-results:
			open--
			if found.from != "" || !found.reached {
				delete(late, found.url)
			}
			if err := r.get().Conflict(r.self, found.Roster, found.Quorum); err != nil {
				return true, err
			}
			if heard.Disks[found.from] = found.Disk; found.Quorum {
				heard.WithQuorum = append(heard.WithQuorum, found.from)
			}
			if r.learn(found.Roster, !r.seated()); found.nameTaken && r.seated() {
				return true, fmt.Errorf("%w: %s", errTwin, r.self)
			}
			reached = reached || found.reached || found.Roster.Fixed()
		}
	}
	return reached, nil
}

// keepSearching finds the voters again if they have changed while this node was cut off. A voter also looks for
// a second cluster at a former voter that was once the only one.
func (r *roster) keepSearching(ctx context.Context, troubled func() bool, fatal func(error)) {
	var searched time.Time
	for warned := false; ; {
		wait := searchEvery
		if !r.get().Fixed() {
			wait /= 4
		}
		if !bus.SleepToBeat(ctx, wait) {
			return
		}
		others := searchMax
		if !troubled() {
			if others = 0; len(r.get().FormerAlone()) == 0 || !r.seated() || time.Since(searched) < formerEvery {
				continue
			}
		}
		searched = time.Now()
		if _, err := r.search(ctx, others); errors.Is(err, ErrNameTaken) {
			fatal(err)
		} else if err != nil && !warned {
			warned = true
			r.log.Error(err.Error(), "hint", exitFor(err, false).Hint)
		}
	}
}

// tellFormerVoters sends the roster to former voters that return with an old one, until ctx ends.
func (r *roster) tellFormerVoters(ctx context.Context, a *agent.Agent) {
	for bus.SleepToBeat(ctx, searchEvery) {
		if len(r.get().Former) == 0 || !r.quorum() {
			continue
		}
		var up []node.Name
		for _, n := range a.Status().Nodes {
			if n.State.Alive() {
				up = append(up, n.Name)
			}
		}
		var telling sync.WaitGroup
		ctx, cancel := context.WithTimeout(ctx, askPeerMax)
		for _, former := range r.get().Unaware(up) {
			telling.Go(func() { _, _, _ = r.askAt(ctx, "tls://"+r.config.Override(config.Address(former)).Client) })
		}
		telling.Wait()
		cancel()
	}
}

// askAt asks the server at a URL for its roster. The name is empty if it has not answered. The error is that of the connection, or ErrNameTaken.
func (r *roster) askAt(ctx context.Context, url string) (from node.Name, a answer, _ error) {
	conn, err := bus.Dial(ctx, Access{Embedded: true}.At(url).WithCookie(r.keys, cred.Cluster), bus.Options{Name: string(r.self) + " (voters)", Once: true})
	if err != nil {
		return "", a, err
	}
	defer conn.Close()
	from = node.Name(conn.NATS().ConnectedServerName())
	if a, err = r.ask(ctx, conn.NATS(), from, question{}); err != nil {
		return "", a, nil
	}
	if r.hasTwin(ctx, conn.NATS(), from, a) {
		return from, a, ErrNameTaken
	}
	return from, a, nil
}

var errTwin = fmt.Errorf("%w", ErrNameTaken) // has another hint: that node may run on another machine

// hasTwin reports whether another process runs with this node's name, and goes first. The voters would refuse the routes of
// this node's server, so the node would never hear the heartbeats of its twin.
func (r *roster) hasTwin(ctx context.Context, nc *nats.Conn, from node.Name, a answer) bool {
	booting := r.server() == nil
	if !r.seated() && !slices.Contains(a.Roster.Seated(), r.self) || !booting && (r.quorum() || !a.Quorum) {
		return false
	}
	if from != r.self {
		ctx, cancel := context.WithTimeout(ctx, askPeerMax/3) // a search must not miss the first answer
		defer cancel()
		var err error
		if a, err = r.ask(ctx, nc, r.self, question{}); err != nil {
			return false
		}
	}
	return a.Process != r.process && (booting || a.Quorum)
}

const hintOtherCluster = "to join the running cluster, start this node with an empty data directory. To keep both clusters, give one of them another --cluster name"

const hintRefounded = "to keep the old data, stop that voter and start the other voters. Then start that voter with an empty data directory. " +
	"Only if the new cluster is wanted, start this node with an empty data directory"

// seats returns the seats with the addresses that this node dials.
func (r *roster) seats(of voters.Roster) (seats []voters.Seat) {
	for _, s := range of.Seats {
		seats = append(seats, voters.Seat(r.config.Override(config.Address(s))))
	}
	return seats
}

// urls returns the servers for clients: this node's own first, and those that are about to stop last.
func (r *roster) urls() (urls []string) {
	now := r.get()
	rank := func(s voters.Seat) int {
		switch {
		case s.Node == r.self:
			return 0
		case slices.Contains(now.Target(), s.Node):
			return 1
		}
		return 2
	}
	seats := r.seats(now)
	if _, seated := now.Seat(r.self); !seated && len(seats) > 0 { // so the clients spread over the voters
		first := int(crc32.ChecksumIEEE([]byte(r.self)) % uint32(len(seats)))
		seats = slices.Concat(seats[first:], seats[:first])
	}
	slices.SortStableFunc(seats, func(a, b voters.Seat) int { return rank(a) - rank(b) })
	for _, s := range seats {
		urls = append(urls, "tls://"+s.Client)
	}
	return urls
}

func (r *roster) peers(of voters.Roster) (peers []embedded.Peer) {
	for _, s := range r.seats(of) {
		peers = append(peers, embedded.Peer{Name: string(s.Node), ClusterAddr: s.Cluster})
	}
	return peers
}

// replicas returns how many copies a new bucket gets. It is 0 with an external NATS.
func (r *roster) replicas() int { return r.get().NewBucketReplicas() }

// question is what one node asks another about the voters. It needs no quorum.
type question struct {
	Roster *voters.Roster `json:"roster,omitempty"` // only voters tell their roster
	Quorum bool           `json:"quorum,omitempty"` // the voters of that roster have a leader
	Copies bool           `json:"copies,omitempty"` // which of your copies are incomplete?
	Offer  bool           `json:"offer,omitempty"`  // where would your server listen?
	Dial   node.Name      `json:"dial,omitempty"`   // offer only if you reach the cluster port of this voter
	Taken  []voters.Seat  `json:"taken,omitempty"`  // addresses that an offer must avoid
}

type answer struct {
	Roster     voters.Roster   `json:"roster"`               // the node acts on this roster
	Quorum     bool            `json:"quorum,omitempty"`     // see question.Quorum
	Disk       string          `json:"disk,omitempty"`       // see embedded.Server.DiskID
	Empty      bool            `json:"empty,omitempty"`      // the server has no files of the records
	Incomplete []embedded.Item `json:"incomplete,omitempty"` // see question.Copies
	Seat       voters.Seat     `json:"seat,omitzero"`        // see question.Offer
	Spare      bool            `json:"spare,omitempty"`      // the node's own files make it a spare
	Process    policy.Nonce    `json:"process,omitempty"`    // tells two nodes with one name apart
	Objection  string          `json:"objection,omitempty"`  // why the node can't take part in a change
}

func (r *roster) ask(ctx context.Context, nc *nats.Conn, n node.Name, q question) (a answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askPeerMax)
	defer cancel()
	if now := r.get(); now.Fixed() && r.seated() {
		q.Roster, q.Quorum = &now, r.quorum()
	}
	body, _ := json.Marshal(q) // names and numbers always encode
	msg, err := nc.RequestWithContext(ctx, r.cluster.Voters(n), body)
	if err == nil {
		err = json.Unmarshal(msg.Data, &a)
	}
	return a, err
}

// askAll returns the answers of the nodes that answer.
func (r *roster) askAll(ctx context.Context, nc *nats.Conn, nodes []node.Name, q question) map[node.Name]answer {
	var mu sync.Mutex
	var asking sync.WaitGroup
	answers := map[node.Name]answer{}
	for _, n := range nodes {
		asking.Go(func() {
			if a, err := r.ask(ctx, nc, n, q); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[n] = a
			}
		})
	}
	asking.Wait()
	return answers
}

// dialVoter returns an error if this node can't connect to the cluster port of a voter. Usually a firewall is
// the cause. A slow handshake is no error.
func (r *roster) dialVoter(n node.Name) error {
	seat, ok := r.get().Seat(n)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askPeerMax/2)
	defer cancel()
	addr := r.config.Override(config.Address(seat)).Cluster
	_, err := embedded.ProbePeer(ctx, r.keys.Get(), addr)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return fmt.Errorf("it can't reach the cluster port of %s (%w). Open that port in the firewall", n, err)
	}
	return nil
}

// offer returns free addresses for a server of this node. It counts the ports up from those of
// Config.NewVoterAddress, unless the configuration or a flag names them.
func (r *roster) offer(o *Options, taken []voters.Seat) (voters.Seat, error) {
	var used []string
	var others []config.Address
	for _, s := range taken {
		used, others = append(used, s.Client, s.Cluster), append(others, config.Address(s))
	}
	seat := voters.Seat(r.config.NewVoterAddress(r.self, r.addresses, others))
	named := r.config.Addresses[r.self]
	for _, port := range []struct {
		addr    *string
		fixed   string
		cluster bool
	}{{&seat.Client, cmp.Or(o.Listen, named.Client), false}, {&seat.Cluster, cmp.Or(o.ClusterListen, named.Cluster), true}} {
		for tries := 0; ; tries++ {
			so := o.serverOptions(seat)
			if port.cluster {
				so.ClientListen = so.ClusterListen
			}
			so.ClientListen, _ = r.bindAddress(context.Background(), so.ClientListen, false) // Listen reports the error
			l, err := net.Listen("tcp", so.ClientListen)
			if err == nil {
				_ = l.Close()
			}
			if err == nil && !slices.Contains(used, *port.addr) {
				break
			}
			if port.fixed != "" || tries == 100 {
				return seat, cmp.Or(err, fmt.Errorf("another voter has the address %s", *port.addr))
			}
			*port.addr = config.NextPort(*port.addr)
		}
		used = append(used, *port.addr)
	}
	return seat, nil
}
