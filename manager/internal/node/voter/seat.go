// Package voter does the work of a voter: it runs a NATS server while the roster names the node, keeps its copy of
// the records complete, and carries out changes of the voters. policy/voters/repair and policy/voters make the decisions.
package voter

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// Seat runs this node's server while the roster names the node, and stops it afterwards.
type Seat struct {
	Roster  *roster.Roster
	Server  *atomic.Pointer[embedded.Server] // only the Seat changes it; nil: the node is not a voter
	Hooks   embedded.Options                 // the lease and the callbacks for each server
	Cookies *keys.Cookies
	Logins  *keys.Logins
	Clock   agent.Clock
	Hidden  bool
	Fatal   func(error) // ends the node

	replica   atomic.Pointer[replica]
	applied   atomic.Pointer[voters.Roster] // the roster that the disk and the server have
	objection atomic.Value                  // a string: why no voter can join this server
	nc        atomic.Pointer[nats.Conn]     // nil until the node is connected

	// Only the goroutine that calls apply uses these fields.
	saved      *voters.Roster
	endReplica func()
}

// apply makes the disk and the server follow the roster. It calls leave() before it stops the server.
func (s *Seat) apply(ctx context.Context, leave func()) error {
	now := s.Roster.Latest()
	var unsaved error
	if now != s.saved && now.Fixed() {
		text, _ := json.MarshalIndent(now, "", " ") // names and numbers always encode
		if unsaved = disk.Replace(filepath.Join(s.Roster.Dir, roster.File), append(text, '\n')); unsaved == nil {
			s.saved = now
		}
	}
	_, seated := now.Seat(s.Roster.Self)
	if seated && s.Server.Load() == nil {
		if err := s.start(ctx, *now); err != nil {
			return err
		}
	}
	switch server := s.Server.Load(); {
	case seated:
		server.RefuseNodes(now.Recovering)
		server.SetVoters(s.Roster.Peers(*now), now.Fixed(), texts(slices.Concat(now.Voters, now.Abandoned))...)
	case now.Fixed():
		if server != nil {
			s.Roster.Log.Info("this node is not a voter any more: it stops its server", "voters", voters.List(now.Target()))
			s.stop(leave)
		}
		if err := s.setDataAside(); err != nil {
			return err
		}
	}
	if unsaved != nil {
		return fmt.Errorf("%w: %w", errRosterUnsaved, unsaved)
	}
	s.applied.Store(now)
	return nil
}

// Start starts the server if the roster names this node.
func (s *Seat) Start(ctx context.Context) error {
	if err := s.apply(ctx, func() {}); !errors.Is(err, errRosterUnsaved) { // the node tries that again later
		return err
	}
	return nil
}

// Close stops the server.
func (s *Seat) Close() { s.stop(func() {}) }

// Behind says why this node's copy is incomplete. It returns "" for a complete copy, and for no copy.
func (s *Seat) Behind() string { return s.replica.Load().behind(s.Clock.Now()) }

var errRosterUnsaved = errors.New("can't write the list of voters")

func (s *Seat) start(ctx context.Context, now voters.Roster) error {
	r := s.Roster
	seats := r.Seats(now)
	o := r.ServerOptions(seats[slices.Index(now.Seated(), r.Self)])
	o.Lease, o.Apps, o.OnPeer, o.OnRefusal = s.Hooks.Lease, s.Hooks.Apps, s.Hooks.OnPeer, s.Hooks.OnRefusal
	o.DataDir, o.Logger, o.AdmitDisk = filepath.Join(r.Dir, roster.ServerDir), r.Log, s.admitDisk
	o.Voters, o.OnlyVoters, o.NoNodes = r.Peers(now), now.Fixed(), now.Recovering
	if !slices.Contains(now.Voters, r.Self) {
		o.Joins = texts(now.Current())
	}
	s.objection.Store("")
	var err error
	if o.ClientListen, err = r.AwaitAddress(ctx, o.ClientListen, r.Listen != ""); err != nil {
		return err
	}
	if len(seats) == 1 {
		o.ClusterListen, _ = r.BindAddress(ctx, o.ClusterListen, r.ClusterListen != "")
		s.prepareAlone(&o)
	} else if o.ClusterListen, err = r.AwaitAddress(ctx, o.ClusterListen, r.ClusterListen != ""); err != nil {
		return err
	}
	return s.Cookies.Hold(func(a *cred.Authority) error { // the server must not miss a change of the cookies
		return s.Logins.StartServer(func(revoked []string) (*embedded.Server, error) {
			o.Authority, o.Revoked = a, revoked
			server, err := startServer(ctx, o)
			s.Server.Store(server)
			return server, err
		})
	})
}

// admitDisk must remember nothing about the voter: TLS has not checked the key of its certificate yet.
func (s *Seat) admitDisk(own, voter, id string) error {
	r, other := s.Roster.Get(), node.Name(voter)
	ids := map[node.Name]string{}
	if server, nc := s.Server.Load(), s.nc.Load(); r.LostDisk(other, id) && server != nil && nc != nil {
		for n, a := range s.Roster.AskAll(context.Background(), nc, names(server.Peers()), roster.Question{}) {
			ids[n] = a.Disk
		}
	}
	if ids[other], ids[s.Roster.Self] = id, own; !r.Admits(s.Roster.Self, other, ids) {
		return fmt.Errorf("%s may not join: it runs without its data, and too few voters have theirs. See: regent status", voter)
	}
	return nil
}

// prepareAlone lets a single voter start even if no other voter could join it.
func (s *Seat) prepareAlone(o *embedded.Options) {
	if s.keepStandalone(o) {
		return
	}
	l, err := net.Listen("tcp", o.ClusterListen)
	if err != nil {
		s.objection.Store(fmt.Sprintf("it could not listen on its cluster port (%v). Free that port, then restart the node", err))
		if l, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return
		}
		o.ClusterListen, o.ClusterAdvertise = l.Addr().String(), ""
		o.Voters[0].ClusterAddr = o.ClusterListen
	}
	_ = listener.Close(l)
}

func (s *Seat) stop(leave func()) {
	server := s.Server.Swap(nil)
	if server == nil {
		return
	}
	if s.replica.Store(nil); s.endReplica != nil {
		s.endReplica()
	}
	s.Logins.ForgetServer()
	leave()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second) // time to hand over its leadership
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		s.Roster.Log.Warn("the NATS server did not stop gracefully", "err", err)
	}
}

// setDataAside renames the store of a former voter. A server must never start with that store again: it
// could form a second cluster with other former voters.
func (s *Seat) setDataAside() error {
	dir := filepath.Join(s.Roster.Dir, roster.ServerDir)
	if disk.Missing(dir) {
		return nil
	}
	s.Roster.Log.Info("this node keeps its old replica of the store, but does not use it: you may delete it", "dir", dir+".old")
	if err := os.RemoveAll(dir + ".old"); err != nil {
		return err
	}
	if err := os.Rename(dir, dir+".old"); err != nil {
		return err
	}
	return disk.SyncDir(s.Roster.Dir)
}

// incomplete lists this node's incomplete copies. The zero Item stands for all.
func (s *Seat) incomplete() []embedded.Item {
	server, replica := s.Server.Load(), s.replica.Load()
	if server == nil || replica == nil || replica.behind(s.Clock.Now()) != "" {
		return []embedded.Item{{}}
	}
	return server.Incomplete()
}

// answer replies to a question of another node.
func (s *Seat) answer(msg *nats.Msg) {
	var q roster.Question
	if json.Unmarshal(msg.Data, &q) != nil {
		return
	}
	if q.Roster != nil {
		s.Roster.Learn(*q.Roster, false)
		if err := s.Roster.Get().MustEnd(s.Roster.Self, *q.Roster, q.Quorum); err != nil {
			s.Fatal(err)
		}
	}
	a := roster.Answer{Quorum: s.Roster.Quorum(), Process: s.Roster.Process}
	if applied := s.applied.Load(); applied != nil {
		a.Roster = *applied
	}
	server := s.Server.Load()
	if server != nil {
		a.Disk, a.Empty = server.DiskID(), q.Copies && !server.HasCopy(kv.StreamOf(string(s.Roster.Cluster)))
	}
	switch {
	case q.Copies:
		a.Incomplete = s.incomplete()
	case server != nil:
		a.Objection, _ = s.objection.Load().(string)
	case !q.Offer:
	case s.Hidden:
		a.Objection = "it is a hidden node"
	case bits.UintSize < 64: // embedded.Start would refuse
		a.Objection = "it is a 32-bit program, and a voter needs 64 bits"
	case s.applied.Load() != s.Roster.Latest():
		a.Objection = "it has not stored the current list of voters yet. Is another change under way? Then wait for it. Otherwise try again, and check its disk"
	default:
		seat, err := s.Roster.Offer(q.Taken)
		if err == nil {
			err = s.Roster.DialVoter(q.Dial)
		}
		a.Seat, a.Spare = seat, err == nil && slices.Contains(s.Roster.Config.Nodes(), s.Roster.Self)
		if err != nil {
			a.Objection = err.Error()
		}
	}
	body, _ := json.Marshal(a) // names and numbers always encode
	_ = msg.Respond(body)      // the other node asks again
}

func startServer(ctx context.Context, o embedded.Options) (*embedded.Server, error) {
	s, err := embedded.Start(ctx, o)
	if errors.Is(err, embedded.ErrPortTaken) && nameTaken(ctx, o) {
		return nil, fmt.Errorf("%w: %s (%w)", roster.ErrNameTaken, o.Name, err)
	}
	return s, err
}

// nameTaken reports whether the program on this node's port is a node with the same name and the
// same cookie.
func nameTaken(ctx context.Context, o embedded.Options) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // that node may just be starting on a busy host
	defer cancel()
	c, err := bus.Dial(ctx, o.Authority.Access(cred.Cluster).At("tls://"+o.ClientAdvertise), bus.Options{Name: o.Name})
	if err != nil {
		return false
	}
	defer c.Close()
	return c.NATS().ConnectedServerName() == o.Name
}
