package manager

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// functionApps is a function that every node has, like functionExec. It returns the apps as this
// node sees them.
const functionApps = "apps"

func appsFunction(read func(context.Context) (status.Document, error)) proc.Func {
	return func(ctx context.Context, _ *proc.Self, _ proc.Payload) (any, error) {
		doc, err := read(ctx)
		return doc.Apps, err
	}
}

// processes is a node's proc.System, connected to NATS.
type processes struct {
	*proc.System
	router        *router
	stopListening func()
	news          chan func() // queued calls of proc.System's Heard and Lost
}

const newsMax = 4096 // three seconds of heartbeats from 300 nodes

// openProcesses makes a proc.System that uses the given Messenger. It sets o.Transport itself.
func openProcesses(m *bus.Messenger, o proc.Options, functions ...map[string]proc.Func) (*processes, error) {
	r := &router{Messenger: m, routes: map[node.Name]foreignRoute{}}
	o.Transport = r
	system, err := proc.New(o)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	for _, byName := range functions {
		for name, f := range byName {
			if err := system.Handle(name, f, proc.Mailbox{}); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrOptions, err)
			}
		}
	}
	r.system = system
	stop, err := m.Listen(r.receive)
	if err != nil {
		return nil, err
	}
	return &processes{system, r, stop, make(chan func(), newsMax)}, nil
}

// heard() and lost() tell the proc.System about other nodes. They must not block, because their callers
// also deliver heartbeats and proofs of death to the protocol.
func (p *processes) heard(h machine.Heartbeat) {
	h.Apps, h.Waiting, h.Heard = nil, nil, nil // keeps the queue small
	p.enqueue(func() { p.Heard(h) })
}

func (p *processes) lost(n node.Name) { p.enqueue(func() { p.Lost(n) }) }

func (p *processes) enqueue(call func()) {
	select {
	case p.news <- call:
	default: // the queue is full; later heartbeats, or their absence, carry the same information
	}
}

// start runs the proc.System until stop() is called.
func (p *processes) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	running.Go(func() {
		for {
			select {
			case call := <-p.news:
				call()
			case <-ctx.Done():
				return
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

func (p *processes) close() {
	p.router.close()
	p.stopListening()
}

// router carries messages between processes, through the node's own cluster and one connection for
// each foreign node.
type router struct {
	*bus.Messenger // for the node's own cluster
	system         *proc.System
	receiving      sync.Mutex // the proc.System accepts one frame at a time

	mu      sync.RWMutex
	routes  map[node.Name]foreignRoute // nil after close()
	closing sync.WaitGroup
}

// foreignRoute is the connection to another cluster.
type foreignRoute struct {
	*bus.Messenger
	disconnect func() // runs in the background: it waits for receive(), which may need router.mu
}

func (r *router) receive(frame []byte) {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	r.system.Receive(frame)
}

func (r *router) messengerFor(n node.Name) *bus.Messenger {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return cmp.Or(r.routes[n].Messenger, r.Messenger)
}

func (r *router) Send(n node.Name, frame []byte) error { return r.messengerFor(n).Send(n, frame) }

func (r *router) Absent(ctx context.Context, n node.Name) bool {
	return r.messengerFor(n).Absent(ctx, n)
}

// setRoute replaces the route to node n.
func (r *router) setRoute(n node.Name, route foreignRoute) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.routes == nil {
		go route.disconnect()
		return
	}
	if old, ok := r.routes[n]; ok {
		r.closing.Go(old.disconnect)
	}
	r.routes[n] = route
}

func (r *router) close() {
	r.mu.Lock()
	for _, route := range r.routes {
		r.closing.Go(route.disconnect)
	}
	r.routes = nil
	r.mu.Unlock()
	r.closing.Wait()
}

// globalNames implements proc.Names. It keeps the cluster-wide names of processes in the store.
type globalNames struct {
	open func() (*kv.Store, error) // fails until the bucket is open
}

func (g globalNames) Read(ctx context.Context, name string) (proc.Holder, error) {
	s, err := g.open()
	if err != nil {
		return proc.Holder{}, err
	}
	n, rev, err := s.ReadName(ctx, name)
	if err != nil {
		return proc.Holder{}, err
	}
	h := proc.Holder{Epoch: uint64(n.Epoch), Floor: uint64(s.EpochFloor()), Since: uint64(n.SRev), Revision: uint64(rev)}
	if n.PID != "" {
		// If the PID can't be read, nobody holds the name.
		h.PID, _ = proc.ParsePID(n.PID)
	}
	return h, nil
}

func (g globalNames) Write(ctx context.Context, name string, h proc.Holder) (bool, error) {
	s, err := g.open()
	if err != nil {
		return false, err
	}
	n := kv.GlobalName{Name: name, Node: h.PID.Node, Epoch: policy.Epoch(h.Epoch)}
	if !h.PID.IsZero() {
		n.PID = h.PID.String()
		if n.SRev, err = sessionOf(ctx, s, h.PID); err != nil {
			return false, err
		}
	}
	outcome, err := s.WriteName(ctx, n, policy.Revision(h.Revision))
	return outcome == policy.OutcomeOK, err
}

// sessionOf returns the revision of the record of the PID's node. It fails if the node has no live
// session, or has restarted since it made the PID.
func sessionOf(ctx context.Context, s *kv.Store, pid proc.PID) (policy.Revision, error) {
	c, err := s.Read(ctx, policy.NodeKey(pid.Node))
	switch {
	case err != nil:
		return 0, fmt.Errorf("%w: %w", proc.ErrNoSession, err)
	case c.Node == nil || c.Node.Process != pid.RunID || c.Node.State.Over():
		return 0, proc.ErrNoSession
	}
	return c.Rev, nil
}

// Ended reports whether the node process that held the name has ended: either the node's record says so,
// or a later revision belongs to another run. An expired lease is no proof: the node then kills its
// apps, but the processes of package proc keep running.
func (g globalNames) Ended(ctx context.Context, h proc.Holder) (bool, error) {
	s, err := g.open()
	if err != nil {
		return false, err
	}
	c, err := s.Read(ctx, policy.NodeKey(h.PID.Node))
	if err != nil || c.Node == nil {
		return false, err
	}
	if c.Node.Process == h.PID.RunID {
		return c.Node.State == policy.SessionDead || c.Node.State == policy.SessionClosed, nil
	}
	return uint64(c.Rev) > h.Since, nil
}

// Foreign is a node of another cluster that has another cookie.
type Foreign struct {
	Node    NodeName
	Cookie  Cookie // the cookie of the other cluster
	Cluster string // default: the name of this node's cluster
	Server  string // NATS URLs of the other cluster, separated by commas
}

// Errors of SetCookie, besides those of the connection (bus.ErrRefused, bus.ErrUnreachable).
var (
	// ErrForeign is wrapped by errors about the values in Foreign.
	ErrForeign = errors.New("invalid foreign node")
	// ErrForeignName means that a node of the other cluster has the same name as this node.
	ErrForeignName = errors.New("the other cluster has a node with the same name as this node")
)

// access checks f and returns the login for the other cluster.
func (f Foreign) access(self node.Name) (cred.Access, error) {
	_, badCluster := bus.ParseCluster(f.Cluster)
	_, badNode := node.Parse(string(f.Node))
	authority, badCookie := cred.Derive(f.Cookie, f.Cluster)
	switch err := cmp.Or(badCluster, badNode, badCookie); {
	case f.Node == self:
		return cred.Access{}, ErrForeignName
	case err != nil:
		return cred.Access{}, err
	case f.Server == "":
		return cred.Access{}, errors.New("no server URL")
	}
	return authority.Access(cred.Cluster).At(f.Server).Checked()
}

// addRoute makes r send and receive messages in the other cluster. It also answers pings there, so
// that the other node can send first. The caller closes conn only after an error.
func (f Foreign) addRoute(ctx context.Context, r *router, conn *bus.Conn, self node.Name) error {
	cluster, run := bus.Cluster(f.Cluster), r.system.RunID()
	m := bus.NewMessenger(conn.NATS(), cluster, self)
	// Check that no other node there has this node's name. An answer from this node itself is fine: it
	// means that both connections lead to the same cluster.
	if who, _ := m.Ping(ctx, self); who != "" && who != run {
		return fmt.Errorf("%w: %s", ErrForeignName, self)
	}
	// Subscribe to pings first, so that the server knows both subscriptions when Listen returns.
	if _, err := bus.New(conn, cluster, self, run).AnswerPings(); err != nil {
		return err
	}
	stop, err := m.Listen(r.receive)
	if err == nil {
		r.setRoute(f.Node, foreignRoute{m, func() { stop(); conn.Close() }})
	}
	return err
}

// Time limits for connecting to another cluster, which may be down for a long time.
const (
	foreignPauseMax = 30 * time.Second
	foreignDialMax  = 10 * time.Second
)

// connectForeign calls setCookie for each foreign node of the configuration, until that succeeds.
func connectForeign(ctx context.Context, all map[node.Name]config.Foreign, setCookie func(context.Context, Foreign) error, log *slog.Logger) {
	var trying sync.WaitGroup
	for name, f := range all {
		try := func() error {
			cookie, err := cred.ReadCookie(f.File, true)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(ctx, foreignDialMax)
			defer cancel()
			return setCookie(ctx, Foreign{Node: name, Cookie: cookie, Cluster: f.Cluster, Server: f.Server})
		}
		trying.Go(func() { retryForeign(ctx, try, log.With("node", name)) })
	}
	trying.Wait()
}

func retryForeign(ctx context.Context, try func() error, log *slog.Logger) {
	logged := ""
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, foreignPauseMax) {
		err := try()
		if err == nil {
			log.Info("this node can send messages to a node of another cluster")
			return
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			log.Warn("this node can't reach a node of another cluster yet", "cause", err)
		}
		if errors.Is(err, ErrForeign) {
			return // the configuration is wrong
		}
		agent.Sleep(ctx, pause)
	}
}

// functionExec is a function that every node has. It runs a command of the operating system (OTP:
// os:cmd/1). The node's configuration must say allow_exec: true.
const functionExec = "exec"

// execRequest is the argument of functionExec. A list of words, or one word, also works: it becomes
// the Command.
type execRequest struct {
	Command   []string `json:"command"`    // program and arguments; no shell is used
	TimeoutMS int64    `json:"timeout_ms"` // 0: one minute; at most one hour
}

// Limits of commands.
const (
	execTimeout    = time.Minute
	execTimeoutMax = time.Hour
	execOutputMax  = 128 << 10 // bytes; JSON may need six times as many, which still fit into one NATS message
	execAtOnce     = 8         // commands that may run on one node at the same time
	execWordsMax   = 128 << 10 // bytes; the longest argument that Linux accepts
)

// Errors of functionExec. The caller gets them as text.
var (
	errExecNotAllowed = errors.New("commands are not allowed on this node: its configuration does not say allow_exec: true") // exec is forbidden
	errExecBusy       = fmt.Errorf("%d commands are already running", execAtOnce)                                            // try again later
	errExecTimeout    = errors.New("the command had not ended in time, and was killed")                                      // see timeout_ms
)

func execFunc(allowed bool, log *slog.Logger) proc.Func {
	slots := make(chan struct{}, execAtOnce)
	return proc.Function(func(ctx context.Context, _ *proc.Self, r execRequest) (osproc.Finished, error) {
		if !allowed {
			return osproc.Finished{}, errExecNotAllowed
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			return osproc.Finished{}, errExecBusy
		}
		return r.run(ctx, log)
	})
}

func (r execRequest) run(ctx context.Context, log *slog.Logger) (osproc.Finished, error) {
	if err := r.check(); err != nil {
		return osproc.Finished{}, err
	}
	timeout := cmp.Or(time.Duration(r.TimeoutMS)*time.Millisecond, execTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errExecTimeout)
	defer cancel()
	log.Info("this node runs a command for another node", "program", r.Command[0]) // its arguments may be secret
	result, err := osproc.Once(ctx, r.Command, execOutputMax)
	if errors.Is(err, fs.ErrNotExist) && len(r.Command) == 1 && strings.ContainsAny(r.Command[0], " \t") {
		err = fmt.Errorf("%w; the command runs without a shell: give each argument as a separate word, or use sh -c", err)
	}
	return result, err
}

func (r execRequest) check() error {
	switch text, most := strings.Join(r.Command, ""), execTimeoutMax.Milliseconds(); {
	case strings.ContainsRune(text, 0):
		return errors.New("a word of the command contains a zero byte (NUL)")
	case len(text) > execWordsMax:
		return fmt.Errorf("the command has %d bytes, at most %d are allowed", len(text), execWordsMax)
	case r.TimeoutMS < 0 || r.TimeoutMS > most:
		return fmt.Errorf("timeout_ms is %d, expected 1 to %d, or 0 for %d", r.TimeoutMS, most, execTimeout.Milliseconds())
	case text == "":
		return osproc.ErrNoCommand
	}
	return nil
}

// UnmarshalJSON also accepts a list of words or one word, as "regent rpc" sends them. A word such
// as 5 arrives as a JSON number, and becomes text again.
func (r *execRequest) UnmarshalJSON(b []byte) error {
	var words []json.RawMessage
	switch {
	case json.Unmarshal(b, &words) == nil:
	case len(b) > 0 && b[0] == '{':
		type plain execRequest
		return json.Unmarshal(b, (*plain)(r))
	default:
		words = []json.RawMessage{b}
	}
	for _, w := range words {
		var s string
		if json.Unmarshal(w, &s) != nil {
			s = string(w)
		}
		r.Command = append(r.Command, s)
	}
	return nil
}
