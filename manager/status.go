package manager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/internal/node/voter"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

const (
	httpStatusAge = time.Second     // HTTP reuses a status this long, so that requests can't overload the store
	hangMax       = 5 * time.Second // a node that does nothing for longer is unhealthy
	slowChecks    = 4               // the node warns after this many slow renewals in a row; one may be just an election
)

// refusedCommand is the label under which the metrics count requests that the node itself has forbidden,
// for example because the login was revoked.
const refusedCommand embedded.RefusalCause = "command"

// errHTTP is wrapped if the node can't listen on its HTTP address.
var errHTTP = errors.New("http")

// reporter shows the node's health in the status, over HTTP and in the log.
type reporter struct {
	opts    *Options
	plan    *plan
	roster  atomic.Pointer[roster.Roster] // nil until the node has its keys
	agent   *agent.Agent
	log     *slog.Logger
	sources atomic.Pointer[statusSources] // nil until the node is connected

	noLeaderAt atomic.Pointer[time.Time] // when the last status found no leader; nil: it found one

	turn     chan struct{} // full while the shared status is built; a wait for a mutex would stop virtual time
	recent   status.Document
	recentAt time.Time
}

type statusSources struct {
	bus    *bus.Bus
	store  *link.Store
	seat   *voter.Seat
	logins *keys.Logins
}

func (r *reporter) connected(b *bus.Bus, s *link.Store, own *voter.Seat, logins *keys.Logins) {
	r.sources.Store(&statusSources{b, s, own, logins})
	l := r.plan.lease
	r.log.Info("lease settings", "ttl", l.TTL, "renewal", l.Renew, "fence", l.Fence(), "kill_grace", l.KillGrace(), "kv_outage", l.KVOutage, "failover_at_most", l.FailoverMax())
	if l.Short > 0 {
		r.log.Info("a short lease holds while two other nodes witness it", "lease", l.Short, "fence", l.ShortFence())
	}
	if tick := r.opts.Config.NetTicktime; tick > 0 {
		r.log.Info("net_ticktime affects only messages. The lease decides when apps fail over", "net_ticktime", tick, "silent_node_keeps_its_apps_for", l.TTL)
	}
}

// status combines what the node knows with the state of the store. It also works if the store does not
// answer.
func (r *reporter) status(ctx context.Context) status.Document {
	quorum := status.Quorum{Servers: len(r.roster.Load().Get().Current()), Mode: status.Embedded}
	if r.plan.external {
		quorum.Mode = status.External
	}
	s := r.sources.Load()
	if s == nil {
		return status.Document{Quorum: quorum}
	}
	q := r.askForQuorum(ctx, s)
	quorum.OK, quorum.Leader, quorum.Faults, quorum.Room = q.OK, q.Leader, q.Faults, s.store.Room()
	if q.OK || r.plan.external { // without a quorum, the store's count may be from before a change of the voters
		quorum.Servers = cmp.Or(q.Servers, quorum.Servers)
	}
	quorum.Behind = s.seat.Behind()
	r.awaitFirstStatus(ctx)
	st := r.agent.Status()
	if !r.plan.external {
		quorum.Voters, quorum.GivenUp = r.roster.Load().Get().Current(), r.roster.Load().Get().GivenUp
		quorum.Up = s.reachable(quorum.Voters, st)
		if !quorum.OK {
			quorum.FirstBoot = r.roster.Load().Get().ID == ""
			if lost, answered := r.roster.Load().LostDisks(ctx); len(lost) > 0 {
				quorum.LostDisks, quorum.Up = lost, answered
			}
		}
		renewalsFail := r.agent.Fence() > 0 && !r.canWrite()
		if (quorum.Leader == string(st.Node) || renewalsFail) && len(quorum.Up) < quorum.Needed() {
			quorum.OK, quorum.Leader = false, "" // a leader needs a second to notice that its followers are gone
		}
	}
	doc := st.Document(r.opts.Cluster, quorum, quorum.Down())
	doc.EndingLogins = s.logins.Ending(time.Now())
	recordOf := func(policy.App) *job.Record { return nil }
	if b := s.store.Opened(); b != nil {
		recordOf = b.WatchedJob
		doc.AddStandbys(b.WatchedStandby)
		doc.AddSettings(b.WatchedSettings, policy.TimeOf(time.Now()))
		doc.Singletons = candidate.Describe(b.WatchedSingletons(), policy.TimeOf(time.Now()))
	}
	doc.AddJobs(st.Specs, recordOf, policy.TimeOf(time.Now()))
	doc.AddCopyAges(policy.TimeOf(time.Now()))
	return doc
}

// askForQuorum asks the store's leader about the quorum. The store changes its leader after most moves of apps, and
// on a busy machine one question may time out. So the node asks again for a moment, unless it knows of an outage.
func (r *reporter) askForQuorum(ctx context.Context, s *statusSources) kv.Quorum {
	const retryFor, retryPause, outageLasts = time.Second, 10 * time.Millisecond, 5 * time.Second
	asking, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	last, voters := r.noLeaderAt.Load(), r.roster.Load().Get().Current()
	for inOutage := last != nil && time.Since(*last) < outageLasts; ; {
		q, err := s.store.Quorum(asking)
		if ctx.Err() != nil || !errors.Is(err, kv.ErrNoAnswer) && !errors.Is(err, kv.ErrNoQuorum) {
			r.noLeaderAt.Store(nil)
			return q
		}
		tooFew := !r.plan.external && len(s.reachable(voters, r.agent.Status())) <= len(voters)/2
		if inOutage || tooFew || !bus.Sleep(asking, retryPause) {
			r.noLeaderAt.Store(new(time.Now()))
			return q
		}
	}
}

// reachable returns the voters that are up. This needs no leader: a voter looks at its connections to the
// other voters, and any other node at their heartbeats.
func (s *statusSources) reachable(voters []node.Name, st *machine.Status) []node.Name {
	return slices.DeleteFunc(slices.Clone(voters), func(voter node.Name) bool {
		if server := s.seat.Server.Load(); server != nil {
			return voter != st.Node && !slices.Contains(server.Peers(), string(voter))
		}
		return !slices.ContainsFunc(st.Nodes, func(n status.Node) bool { return n.Name == voter && n.State.Alive() })
	})
}

// awaitFirstStatus waits for the state machine of a node that has just booted. Until its first step,
// the status would say that there are no apps.
func (r *reporter) awaitFirstStatus(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for st := range r.agent.Statuses(ctx) {
		if st.Phase != "" {
			return
		}
	}
}

// sharedStatus returns a status whose data is at most maxAge older than the call. Concurrent callers
// share one status, so many callers are cheap. Don't change the result.
func (r *reporter) sharedStatus(maxAge time.Duration) status.Document {
	oldest := time.Now().Add(-maxAge)
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if !r.recentAt.After(oldest) {
		r.recentAt = time.Now()
		r.recent = r.status(context.Background())
	}
	return r.recent
}

// Values implements web.Node.
func (r *reporter) Values() web.Values {
	var b bus.Stats
	if s := r.sources.Load(); s != nil {
		b = s.bus.Stats()
	}
	doc, st, a := r.sharedStatus(httpStatusAge), r.agent.Status(), r.agent.Stats()
	return web.Values{
		Version: r.opts.Version, Cluster: r.opts.Cluster, Status: st, Now: clock{}.Now(), Quorum: doc.Quorum, Singletons: doc.Singletons,
		Troubles:   explain.Troubles(&doc),
		Jobs:       slices.DeleteFunc(slices.Clone(doc.Apps), func(a status.App) bool { return a.Job == nil }),
		Used:       map[string]float64{"lease": r.leaseUsed(st.Renewal), "specification": unstable.SpecsUsed(st.Specs)},
		EventsLost: a.EventsLost, EventsWaiting: a.EventsWaiting,
		Dropped: map[string]uint64{
			"malformed": b.Malformed, "foreign": b.Foreign, "too_large": b.TooLarge, "overflow": b.Overflow,
			"unheard": a.Unheard, "unsent": a.Unsent, "bad_certificate": b.BadProofs, "unknown_certificate": st.ProofsIgnored,
		},
	}
}

// Unhealthy implements web.Node. A node that waits for others, or has no quorum, is healthy.
func (r *reporter) Unhealthy() []string {
	last := r.agent.LastStep()
	if idle := (clock{}).Now().Sub(last); last != 0 && idle > hangMax {
		return []string{fmt.Sprintf("the node has done nothing for %v", idle.Round(time.Millisecond))}
	}
	return nil
}

// Unready implements web.Node.
func (r *reporter) Unready() (why []string) {
	s, st, now := r.sources.Load(), r.agent.Status(), clock{}.Now()
	if s == nil {
		return []string{"not connected yet"}
	}
	if st.Phase != machine.PhaseUp {
		why = append(why, string(st.Phase))
	}
	if !r.opts.Hidden && now >= r.agent.Fence() {
		why = append(why, "this node has no lease")
	}
	if !r.sharedStatus(httpStatusAge).Quorum.OK {
		why = append(why, "no quorum")
	}
	if behind := s.seat.Behind(); behind != "" {
		why = append(why, "this node's replica of the records is incomplete: "+behind)
	}
	return append(why, st.Waiting...)
}

// canWrite reports whether the store has acknowledged one of the last two renewals of the lease, or the node rests.
func (r *reporter) canWrite() bool {
	fence, lease := r.agent.FenceByStore(), r.plan.lease
	return fence > 0 && fence.Sub(clock{}.Now()) > lease.Fence()-2*lease.Renew
}

// watchStatus logs what the node waits for, and shows its session in the metadata of the service.
func (r *reporter) watchStatus(ctx context.Context, s *service.Service) {
	last := &machine.Status{}
	for st := range r.agent.Statuses(ctx) {
		if st.Session != last.Session {
			if err := s.SetSession(st.Session); err != nil {
				r.log.Debug("could not put the session into the metadata of the NATS service", "err", err)
			}
		}
		if len(st.Waiting) > 0 && !slices.Equal(st.Waiting, last.Waiting) {
			r.log.Info("this node waits for "+strings.Join(st.Waiting, ", "), r.firstBootHint(st)...)
		}
		last = st
	}
}

// firstBootHint returns attributes for the log while a node that has never met its cluster waits for the store.
func (r *reporter) firstBootHint(st *machine.Status) []any {
	known := r.roster.Load().Get()
	if st.WaitFault != fault.NoStore || known.ID != "" || len(known.Current()) < 2 {
		return nil
	}
	return []any{"hint", "the very first boot needs all voters. Start each of " + status.Join(known.Current(), ", ")}
}

// print writes a line of an app to the node's own log.
func (r *reporter) print(l policy.Line) {
	if r.opts.Output != nil {
		r.opts.Output(l)
	} else {
		r.log.Info("output", "app", string(l.App), "epoch", l.Epoch, "stream", l.Stream, "line", l.Text)
	}
}

// measureDisk warns if a voter's disk is too slow for the lease. The voter syncs its disk twice for each
// renewal of each node. The estimate assumes at least ten nodes, because an election needs as many syncs
// as the renewals of ten nodes.
func (r *reporter) measureDisk(dir string) {
	nodes := time.Duration(max(len(r.opts.Config.Nodes()), 10))
	took, err := embedded.TimeSync(dir, r.plan.lease.Request/nodes)
	if err != nil {
		r.log.Error("a sync of the data directory has failed", "err", err, "hint", "run: dmesg")
	}
	if hint := r.leaseHint(took * nodes / 2); hint != "" {
		r.log.Warn(fmt.Sprintf("a synced write to the data directory takes %v", took.Round(time.Millisecond)), "hint", hint)
	}
}

// watchRenewals warns about slow renewals until ctx ends.
func (r *reporter) watchRenewals(ctx context.Context) {
	for slow := 0; bus.SleepToBeat(ctx, 2*time.Second); {
		took := r.agent.Status().Renewal
		if hint := r.leaseHint(took); hint == "" {
			slow = 0
		} else if slow++; slow == slowChecks {
			r.log.Warn(fmt.Sprintf("a renewal of the lease takes %v", took.Round(time.Millisecond)), "hint", hint)
		}
	}
}

// leaseHint returns advice to configure a longer lease, given how long one renewal takes. It returns ""
// if the needed lease is at most twice the current one, because the nodes then cope by renewing less
// often.
func (r *reporter) leaseHint(renewal time.Duration) string {
	if r.leaseUsed(renewal) > 1 {
		return fmt.Sprintf("use faster disks for the voters, or set lease: %v on all nodes", policy.LeaseFor(renewal)+r.plan.lease.Cleanup)
	}
	return ""
}

// leaseUsed is above 1 if renewals that take this long need a longer lease.
func (r *reporter) leaseUsed(renewal time.Duration) float64 {
	return policy.LeaseFor(renewal).Seconds() / (2 * r.plan.electionLease()).Seconds()
}
