package roster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// How does a node ask the other nodes about the voters?

const (
	File        = "voters.json"
	ServerDir   = "nats"
	AskPeerMax  = time.Second      // for a connection to another node, and its answer
	askFarMax   = 5 * time.Second  // the same for a node that is no voter, and gets no answer sooner: it may be far away
	searchEvery = 2 * time.Second  // while the node lacks a session or a voter
	formerEvery = 15 * time.Second // while the voter that was once the only one has no seat
	searchMax   = 8                // addresses from the configuration that one repeated search tries
)

// LastHeard returns the result of the last search, if it is recent.
func (r *Roster) LastHeard() voters.Heard {
	if heard := r.heard.Load(); heard != nil && time.Since(heard.At) < 3*searchEvery {
		return *heard
	}
	return voters.Heard{}
}

// LostDisks returns the voters that have lost their disks if no majority has its data, and all voters that have
// answered. It needs no routes between the voters.
func (r *Roster) LostDisks(ctx context.Context) (lost, answered []node.Name) {
	now, disks := r.Get(), map[node.Name]string{}
	maps.Copy(disks, r.LastHeard().Disks)
	if server := r.Server(); server != nil { // the first search runs before this server starts
		disks[r.Self] = server.DiskID()
	}
	if len(now.LostDisks(disks)) > 0 { // one more voter may have booted since the last search
		ctx, cancel := context.WithTimeout(ctx, AskPeerMax/2)
		defer cancel()
		missing := slices.DeleteFunc(r.Seats(now), func(s voters.Seat) bool { return disks[s.Node] != "" })
		from, answers := make([]node.Name, len(missing)), make([]Answer, len(missing))
		async.Each(missing, func(i int, s voters.Seat) { from[i], answers[i], _ = r.askAt(ctx, "tls://"+s.Client) })
		for i, n := range from {
			disks[n] = answers[i].Disk
		}
	}
	return now.LostDisks(disks), slices.DeleteFunc(now.Seated(), func(n node.Name) bool { return disks[n] == "" })
}

// Open finds the voters before the node starts a server. A node that is no voter waits until it reaches one.
// If the guess is empty and no cluster runs, Open returns noVoters, unless that is nil.
func (r *Roster) Open(ctx context.Context, noVoters error) error {
	var stored voters.Roster
	if own := slices.IndexFunc(r.Addresses, func(a config.Address) bool { return a.Node == r.Self }); own >= 0 && embedded.WasStandalone(filepath.Join(r.Dir, ServerDir)) {
		r.value.Store(new(voters.Guess([]voters.Seat{voters.Seat(r.Addresses[own])})))
	}
	if found, err := disk.ReadJSON(filepath.Join(r.Dir, File), &stored); found && cmp.Or(err, stored.Check()) != nil {
		r.Log.Warn("the list of voters on this node's disk is damaged: the node asks the other nodes", "file", File, "err", cmp.Or(err, stored.Check()))
	} else {
		r.Learn(stored, false)
	}
	for warned := false; ; warned = true {
		reached, err := r.Search(ctx, len(r.Addresses))
		switch now := r.Get(); {
		case err != nil:
			return err
		case len(now.Seats) == 0 && noVoters != nil:
			return noVoters
		case reached || r.Seated():
			if listed, _ := r.Config.Voters(r.Self); len(r.Config.Servers) > 0 && !slices.Equal(listed, now.Target()) {
				r.Log.Warn("the key servers counts only at the first boot: the voters are "+voters.List(now.Target()), "hint", "write these voters into the file. Only if the file is right, run: "+voters.Command(listed))
			}
			return nil
		case !warned:
			r.Log.Warn("waiting for a NATS server", "voters", voters.List(now.Seated()), "hint", "do the voters run, and do their host names have addresses? Run: regent doctor")
		}
		if !agent.Sleep(ctx, 100*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

// Search asks all voters for a newer roster. It also tries random addresses of the configuration; others says how many.
// It reports whether the server of a voter has answered.
func (r *Roster) Search(ctx context.Context, others int) (reached bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askFarMax)
	defer cancel()
	known := r.URLs()
	urls := slices.Clone(known)
	for _, i := range rand.Perm(len(r.Addresses))[:min(others, len(r.Addresses))] {
		urls = append(urls, "tls://"+r.Addresses[i].Client)
	}
	for _, former := range r.Get().FormerAlone() {
		if r.Seated() { // see voters.Roster.Displaces
			urls = append(urls, "tls://"+r.Config.Override(config.Address(former)).Client)
		}
	}
	slices.Sort(urls)
	urls = slices.Compact(urls)
	heard := &voters.Heard{At: time.Now(), Disks: map[node.Name]string{}}
	late := map[string]node.Name{} // by URL: the voters that have neither answered nor refused the connection
	for _, s := range r.Seats(r.Get()) {
		late["tls://"+s.Client] = s.Node
	}
	defer func() {
		for _, n := range late {
			heard.NoteLate(n, r.LastHeard())
		}
		r.heard.Store(heard)
	}()
	type result struct {
		url     string
		from    node.Name // empty: there was no answer
		reached bool
		Answer
		nameTaken bool
	}
	results := make(chan result, len(urls))
	for _, url := range urls {
		go func() {
			from, a, err := r.askAt(ctx, url)
			results <- result{url, from, (err == nil || errors.Is(err, bus.ErrRefused)) && slices.Contains(known, url), a, errors.Is(err, ErrNameTaken)}
		}()
	}
	usualTime, overdue := time.After(AskPeerMax), false
	for open := len(urls); open > 0 && !(overdue && (reached || r.Seated())); {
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
			if err := r.Get().Conflict(r.Self, found.Roster, found.Quorum); err != nil {
				return true, err
			}
			if heard.Disks[found.from] = found.Disk; found.Quorum {
				heard.WithQuorum = append(heard.WithQuorum, found.from)
			}
			if r.Learn(found.Roster, !r.Seated()); found.nameTaken && r.Seated() {
				return true, fmt.Errorf("%w: %s", ErrTwin, r.Self)
			}
			reached = reached || found.reached || found.Roster.Fixed()
		}
	}
	return reached, nil
}

// KeepSearching finds the voters again if they have changed while this node was cut off. A voter also looks for
// a second cluster at a former voter that was once the only one.
func (r *Roster) KeepSearching(ctx context.Context, troubled func() bool, fatal func(error)) {
	var searched time.Time
	for warned := false; ; {
		wait := searchEvery
		if !r.Get().Fixed() && r.Seated() { // each search costs the voters a TLS handshake, and there may be hundreds of other nodes
			wait /= 4
		}
		if !bus.SleepToBeat(ctx, wait) {
			return
		}
		others := searchMax
		if !troubled() {
			if others = 0; len(r.Get().FormerAlone()) == 0 || !r.Seated() || time.Since(searched) < formerEvery {
				continue
			}
		}
		searched = time.Now()
		if _, err := r.Search(ctx, others); errors.Is(err, ErrNameTaken) {
			fatal(err)
		} else if err != nil && !warned {
			warned = true
			hint := HintOtherCluster
			if errors.Is(err, voters.ErrRefounded) {
				hint = HintRefounded
			}
			r.Log.Error(err.Error(), "hint", hint)
		}
	}
}

// TellFormerVoters sends the roster to former voters that return with an old one, until ctx ends.
func (r *Roster) TellFormerVoters(ctx context.Context, a *agent.Agent) {
	for bus.SleepToBeat(ctx, searchEvery) {
		if len(r.Get().Former) == 0 || !r.Quorum() {
			continue
		}
		var up []node.Name
		for _, n := range a.Status().Nodes {
			if n.State.Alive() {
				up = append(up, n.Name)
			}
		}
		ctx, cancel := context.WithTimeout(ctx, AskPeerMax)
		async.Each(r.Get().Unaware(up), func(_ int, former voters.Seat) {
			_, _, _ = r.askAt(ctx, "tls://"+r.Config.Override(config.Address(former)).Client)
		})
		cancel()
	}
}

// askAt asks the server at a URL for its roster. The name is empty if it has not answered. The error is that of the connection, or ErrNameTaken.
func (r *Roster) askAt(ctx context.Context, url string) (from node.Name, a Answer, _ error) {
	conn, err := bus.Dial(ctx, cred.Access{Embedded: true}.At(url).WithCookie(r.Keys, cred.Cluster), bus.Options{Name: string(r.Self) + " (voters)", Once: true})
	if err != nil {
		return "", a, err
	}
	defer conn.Close()
	from = node.Name(conn.NATS().ConnectedServerName())
	if a, err = r.Ask(ctx, conn.NATS(), from, Question{}); err != nil {
		return "", a, nil
	}
	if r.hasTwin(ctx, conn.NATS(), from, a) {
		return from, a, ErrNameTaken
	}
	return from, a, nil
}

// ErrNameTaken is wrapped if a running node with the same name uses this node's port.
var ErrNameTaken = errors.New("a live node has this name")

// ErrTwin has another hint than ErrNameTaken: that node may run on another machine.
var ErrTwin = fmt.Errorf("%w", ErrNameTaken)

// hasTwin reports whether another process runs with this node's name, and goes first. The voters would refuse the routes of
// this node's server, so the node would never hear the heartbeats of its twin.
func (r *Roster) hasTwin(ctx context.Context, nc *nats.Conn, from node.Name, a Answer) bool {
	booting := r.Server() == nil
	if !r.Seated() && !slices.Contains(a.Roster.Seated(), r.Self) || !booting && (r.Quorum() || !a.Quorum) {
		return false
	}
	if from != r.Self {
		ctx, cancel := context.WithTimeout(ctx, AskPeerMax/3) // a search must not miss the first answer
		defer cancel()
		var err error
		if a, err = r.Ask(ctx, nc, r.Self, Question{}); err != nil {
			return false
		}
	}
	return a.Process != r.Process && (booting || a.Quorum)
}

// HintOtherCluster and HintRefounded are for the errors of voters.Roster.Conflict.
const HintOtherCluster = "to join the running cluster, start this node with an empty data directory. To keep both clusters, give one of them another --cluster name"

const HintRefounded = "to keep the old data, stop that voter and start the other voters. Then start that voter with an empty data directory. " +
	"Only if the new cluster is wanted, start this node with an empty data directory"

// Question is what one node asks another about the voters. It needs no quorum.
type Question struct {
	Roster *voters.Roster `json:"roster,omitempty"` // only voters tell their roster
	Quorum bool           `json:"quorum,omitempty"` // the voters of that roster have a leader
	Copies bool           `json:"copies,omitempty"` // which of your copies are incomplete?
	Offer  bool           `json:"offer,omitempty"`  // where would your server listen?
	Dial   node.Name      `json:"dial,omitempty"`   // offer only if you reach the cluster port of this voter
	Taken  []voters.Seat  `json:"taken,omitempty"`  // addresses that an offer must avoid
}

// Answer is the reply to a Question.
type Answer struct {
	Roster     voters.Roster   `json:"roster"`               // the node acts on this roster
	Quorum     bool            `json:"quorum,omitempty"`     // see Question.Quorum
	Disk       string          `json:"disk,omitempty"`       // see embedded.Server.DiskID
	Empty      bool            `json:"empty,omitempty"`      // the server has no files of the records
	Incomplete []embedded.Item `json:"incomplete,omitempty"` // see Question.Copies
	Seat       voters.Seat     `json:"seat,omitzero"`        // see Question.Offer
	Spare      bool            `json:"spare,omitempty"`      // the node's own files make it a spare
	Process    policy.Nonce    `json:"process,omitempty"`    // tells two nodes with one name apart
	Objection  string          `json:"objection,omitempty"`  // why the node can't take part in a change
}

// Ask puts a question to one node.
func (r *Roster) Ask(ctx context.Context, nc *nats.Conn, n node.Name, q Question) (a Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, AskPeerMax)
	defer cancel()
	if now := r.Get(); now.Fixed() && r.Seated() {
		q.Roster, q.Quorum = &now, r.Quorum()
	}
	body, _ := json.Marshal(q) // names and numbers always encode
	msg, err := nc.RequestWithContext(ctx, r.Cluster.Voters(n), body)
	if err == nil {
		err = json.Unmarshal(msg.Data, &a)
	}
	return a, err
}

// AskAll returns the answers of the nodes that answer.
func (r *Roster) AskAll(ctx context.Context, nc *nats.Conn, nodes []node.Name, q Question) map[node.Name]Answer {
	var mu sync.Mutex
	answers := map[node.Name]Answer{}
	async.Each(nodes, func(_ int, n node.Name) {
		if a, err := r.Ask(ctx, nc, n, q); err == nil {
			mu.Lock()
			defer mu.Unlock()
			answers[n] = a
		}
	})
	return answers
}

// DialVoter returns an error if this node can't connect to the cluster port of a voter. Usually a firewall is
// the cause. A slow handshake is no error.
func (r *Roster) DialVoter(n node.Name) error {
	seat, ok := r.Get().Seat(n)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), AskPeerMax/2)
	defer cancel()
	addr := r.Config.Override(config.Address(seat)).Cluster
	_, err := embedded.ProbePeer(ctx, r.Keys.Get(), addr)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return fmt.Errorf("it can't reach the cluster port of %s (%w). Open that port in the firewall", n, err)
	}
	return nil
}
