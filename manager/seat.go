package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

// seat runs this node's server while the roster names the node, and stops it afterwards.
type seat struct {
	roster  *roster
	opts    *Options
	hooks   embedded.Options // the lease and the callbacks for each server
	cookies *cookies
	logins  *loginList
	fatal   func(error) // ends the node

	server    atomic.Pointer[embedded.Server] // nil: the node is not a voter
	replica   atomic.Pointer[replica]
	applied   atomic.Pointer[voters.Roster] // the roster that the disk and the server have
	objection atomic.Value                  // a string: why no voter can join this server
	dialed    atomic.Value                  // a string: the URL that InProcessConn has dialed last
	dials     atomic.Int64
	wanted    atomic.Pointer[string]    // the URL that InProcessConn dials next; nil: the next voter
	nc        atomic.Pointer[nats.Conn] // nil until the node is connected

	// Only the goroutine that calls apply uses these fields.
	saved      *voters.Roster
	endReplica func()
}

// apply makes the disk and the server follow the roster. It calls leave() before it stops the server.
func (s *seat) apply(ctx context.Context, leave func()) error {
	now := s.roster.value.Load()
	var unsaved error
	if now != s.saved && now.Fixed() {
		text, _ := json.MarshalIndent(now, "", " ") // names and numbers always encode
		if unsaved = replaceFile(filepath.Join(s.roster.dir, rosterFile), append(text, '\n')); unsaved == nil {
			s.saved = now
		}
	}
	_, seated := now.Seat(s.roster.self)
	if seated && s.server.Load() == nil {
		if err := s.start(ctx, *now); err != nil {
			return err
		}
	}
	switch server := s.server.Load(); {
	case seated:
		server.RefuseNodes(now.Recovering)
		server.SetVoters(s.roster.peers(*now), now.Fixed(), texts(slices.Concat(now.Voters, now.Abandoned))...)
	case now.Fixed():
		if server != nil {
			s.roster.log.Info("this node is not a voter any more: it stops its server", "voters", voters.List(now.Target()))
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

var errRosterUnsaved = errors.New("can't write the list of voters")

func (s *seat) start(ctx context.Context, now voters.Roster) error {
	r := s.roster
	seats := r.seats(now)
	o := s.opts.serverOptions(seats[slices.Index(now.Seated(), r.self)])
	o.Lease, o.Apps, o.OnPeer, o.OnRefusal = s.hooks.Lease, s.hooks.Apps, s.hooks.OnPeer, s.hooks.OnRefusal
	o.DataDir, o.Logger, o.AdmitDisk = filepath.Join(r.dir, serverDir), r.log, s.admitDisk
	o.Voters, o.OnlyVoters, o.NoNodes = r.peers(now), now.Fixed(), now.Recovering
	if !slices.Contains(now.Voters, r.self) {
		o.Joins = texts(now.Current())
	}
	s.objection.Store("")
	var err error
	if o.ClientListen, err = r.awaitAddress(ctx, o.ClientListen, s.opts.Listen != ""); err != nil {
		return err
	}
	if len(seats) == 1 {
		o.ClusterListen, _ = r.bindAddress(ctx, o.ClusterListen, s.opts.ClusterListen != "")
		s.prepareAlone(&o)
	} else if o.ClusterListen, err = r.awaitAddress(ctx, o.ClusterListen, s.opts.ClusterListen != ""); err != nil {
		return err
	}
	s.cookies.mu.Lock() // the server must not miss a change of the cookies
	defer s.cookies.mu.Unlock()
	o.Authority = s.cookies.authority.Get()
	return s.logins.startServer(func(revoked []string) (*embedded.Server, error) {
		o.Revoked = revoked
		server, err := startServer(ctx, o)
		s.server.Store(server)
		return server, err
	})
}

// admitDisk must remember nothing about the voter: TLS has not checked the key of its certificate yet.
func (s *seat) admitDisk(own, voter, id string) error {
	r, other := s.roster.get(), node.Name(voter)
	ids := map[node.Name]string{}
	if server, nc := s.server.Load(), s.nc.Load(); r.LostDisk(other, id) && server != nil && nc != nil {
		for n, a := range s.roster.askAll(context.Background(), nc, names(server.Peers()), question{}) {
			ids[n] = a.Disk
		}
	}
	if ids[other], ids[s.roster.self] = id, own; !r.Admits(s.roster.self, other, ids) {
		return fmt.Errorf("%s may not join: it runs without its data, and too few voters have theirs. See: regent status", voter)
	}
	return nil
}

// prepareAlone lets a single voter start even if no other voter could join it.
func (s *seat) prepareAlone(o *embedded.Options) {
	if embedded.WasStandalone(o.DataDir) {
		o.ClusterListen = ""
		s.objection.Store(`an older regent has made its store for one voter only. See "Upgrading from the first release" in CHANGELOG.md`)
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
	_ = l.Close()
}

func (s *seat) stop(leave func()) {
	server := s.server.Swap(nil)
	if server == nil {
		return
	}
	if s.replica.Store(nil); s.endReplica != nil {
		s.endReplica()
	}
	s.logins.forgetServer()
	leave()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second) // time to hand over its leadership
	defer cancel()
	if err := server.Shutdown(ctx); err != nil {
		s.roster.log.Warn("the NATS server did not stop gracefully", "err", err)
	}
}

// setDataAside renames the store of a former voter. A server must never start with that store again: it
// could form a second cluster with other former voters.
func (s *seat) setDataAside() error {
	dir := filepath.Join(s.roster.dir, serverDir)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s.roster.log.Info("this node keeps its old copy of the store, but does not use it: you may delete it", "dir", dir+".old")
	return cmp.Or(os.RemoveAll(dir+".old"), os.Rename(dir, dir+".old"), syncDir(s.roster.dir))
}

// watchCopy begins to check and repair the copy of a server that has just started.
func (s *seat) watchCopy(ctx context.Context, records *store, onDiskError func()) {
	server := s.server.Load()
	if server == nil || s.replica.Load() != nil {
		return
	}
	r := newReplica(s.roster.self, func() []node.Name { return s.roster.get().Current() }, server, records, s.roster.log)
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	s.endReplica = func() { cancel(); <-ended }
	s.replica.Store(r)
	go func() {
		defer close(ended)
		r.run(ctx, onDiskError)
	}()
}

// InProcessConn connects to this node's server. If the node is not a voter any more, it dials the voters in turn.
func (s *seat) InProcessConn() (net.Conn, error) {
	if server := s.server.Load(); server != nil {
		return server.InProcessConn()
	}
	urls := s.roster.urls()
	url := urls[int(s.dials.Add(1))%min(len(urls), len(s.roster.get().Target()))]
	if wanted := s.wanted.Swap(nil); wanted != nil {
		url = *wanted
	}
	s.dialed.Store(url)
	_, addr, _ := strings.Cut(url, "://")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return resolve.Dial(ctx, addr)
}

// url returns a server for clients on this host, or "" while there is none.
func (s *seat) url(nc *nats.Conn) string {
	if server := s.server.Load(); server != nil {
		return server.ClientURL()
	}
	if dialed, ok := s.dialed.Load().(string); ok {
		return dialed
	}
	return nc.ConnectedUrl()
}

// urls returns all servers for apps on this host: this node's server stops with the node.
func (s *seat) urls() []string {
	urls := s.roster.urls()
	if server := s.server.Load(); server != nil && s.roster.seated() {
		urls[0] = server.ClientURL()
	}
	return urls
}

// incomplete lists this node's incomplete copies. The zero Item stands for all.
func (s *seat) incomplete() []embedded.Item {
	server, replica := s.server.Load(), s.replica.Load()
	if server == nil || replica == nil || replica.behind(clock{}.Now()) != "" {
		return []embedded.Item{{}}
	}
	return server.Incomplete()
}

// answer replies to a question of another node.
func (s *seat) answer(msg *nats.Msg) {
	var q question
	if json.Unmarshal(msg.Data, &q) != nil {
		return
	}
	if q.Roster != nil {
		s.roster.learn(*q.Roster, false)
		if err := s.roster.get().MustEnd(s.roster.self, *q.Roster, q.Quorum); err != nil {
			s.fatal(err)
		}
	}
	a := answer{Quorum: s.roster.quorum(), Process: s.roster.process}
	if applied := s.applied.Load(); applied != nil {
		a.Roster = *applied
	}
	server := s.server.Load()
	if server != nil {
		a.Disk, a.Empty = server.DiskID(), q.Copies && !server.HasCopy(kv.StreamOf(string(s.roster.cluster)))
	}
	switch {
	case q.Copies:
		a.Incomplete = s.incomplete()
	case server != nil:
		a.Objection, _ = s.objection.Load().(string)
	case !q.Offer:
	case s.opts.Hidden:
		a.Objection = "it is a hidden node"
	case s.applied.Load() != s.roster.value.Load():
		a.Objection = "it has not stored the current list of voters yet. Is another change under way? Then wait for it. Otherwise try again, and check its disk"
	default:
		seat, err := s.roster.offer(s.opts, q.Taken)
		err = cmp.Or(err, s.roster.dialVoter(q.Dial))
		a.Seat, a.Spare = seat, err == nil && slices.Contains(s.opts.Config.Nodes(), s.roster.self)
		if err != nil {
			a.Objection = err.Error()
		}
	}
	body, _ := json.Marshal(a) // names and numbers always encode
	_ = msg.Respond(body)      // the other node asks again
}
