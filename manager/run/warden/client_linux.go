package warden

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/manager/run/samehost"
)

// Client is the agent's side. It keeps a warden running and sends it the process groups and the
// deadline. It implements osproc.Ledger. A nil Client does nothing.
type Client struct {
	opts    Options
	log     *slog.Logger
	cgroups *cgroups // nil: none

	mu             sync.Mutex
	live           []*entry      // groups that the warden must know
	outbox         []message     // messages for the current warden, in order
	up             bool          // the current warden knows everything that came before it
	since          time.Time     // start of the time without a warden, if up is false
	deadline       time.Duration // deadline, as given to Arm
	deadlineUnsent bool          // deadline must still be sent to the warden
	closing        bool
	wake           chan struct{} // signals that there is something to send
	ended          chan struct{} // closed when the last warden is gone
}

// entry is a group, with a mark for whether a warden knows it.
type entry struct {
	samehost.Group

	known chan struct{} // closed when a warden has acknowledged the group
	once  sync.Once
}

func (e *entry) acknowledged() { e.once.Do(func() { close(e.known) }) }

// message is a frame for the warden.
type message struct {
	frame frame
	entry *entry // group that the warden knows once it has acknowledged the frame
}

// Start keeps a warden running until Close: when one ends, it starts another. It does not wait for
// the warden.
//
// A program that has not called Main can't start a warden, because its child would become another
// node. Then Start returns nil, or ErrNone with Options.Required.
func Start(o Options) (*Client, error) {
	if !mainCalled.Load() {
		if o.Required {
			return nil, fmt.Errorf("%w: Main was not called at the start of this program", ErrNone)
		}
		o.Log.Info("no warden: Main was not called at the start of this program")
		return nil, nil
	}
	c := &Client{opts: o, log: o.Log, since: time.Now(), wake: make(chan struct{}, 1), ended: make(chan struct{})}
	if o.Cgroup != "" {
		var err error
		if c.cgroups, err = openCgroups(o.Cgroup); err != nil {
			c.log.Info("processes that leave the app's process group run on when the node dies", "cause", err)
		}
	}
	go c.run()
	return c, nil
}

// Add implements osproc.Ledger. It returns nil when the group is on the list and the warden knows
// it. It also returns nil if there is no warden after a wait and none is required.
func (c *Client) Add(g samehost.Group) error {
	if err := c.opts.Groups.Add(g); err != nil {
		return err
	}
	e := c.enter(g)
	wait := time.NewTimer(c.wardenWait())
	defer wait.Stop()
	select {
	case <-e.known:
		return nil
	case <-wait.C:
	}
	if c.opts.Required {
		return fmt.Errorf("%w within %v, and one is required", ErrNone, c.opts.Renew)
	}
	c.log.Error("no warden: if the node dies, failover waits for the end of the lease", "app", string(g.App))
	return nil
}

// enter adds the group to what the current warden and all later ones are told.
func (c *Client) enter(g samehost.Group) *entry {
	e := &entry{Group: g, known: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live = append(c.live, e)
	c.sendLocked(message{frame{Add: &e.Group}, e})
	return e
}

// wardenWait returns how much longer an app start waits for a warden. It is 0 if there has been
// none for Options.Renew.
func (c *Client) wardenWait() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.up {
		return c.opts.Renew
	}
	return max(c.opts.Renew-time.Since(c.since), 0)
}

// Remove implements osproc.Ledger. The caller has confirmed that the group is gone. Remove first
// kills processes that have left the group but are still in its cgroup.
func (c *Client) Remove(g samehost.Group) {
	c.mu.Lock()
	i := slices.IndexFunc(c.live, func(e *entry) bool { return e.Group == g })
	if i < 0 {
		c.mu.Unlock()
		g.Cgroup.Remove()
		return
	}
	e := c.live[i]
	c.mu.Unlock()
	c.killRest(e)
	c.opts.Groups.Remove(g)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live = slices.DeleteFunc(c.live, func(o *entry) bool { return o == e })
	c.sendLocked(message{frame: frame{Gone: &e.Group}})
}

// Open implements osproc.Cgroups.
func (c *Client) Open() *os.File {
	if c.cgroups == nil {
		return nil
	}
	f, err := c.cgroups.open()
	if err != nil {
		c.log.Warn("processes that leave the app's process group run on when the node dies", "err", err)
		return nil
	}
	return f
}

// killRest kills everything that is left in the group's cgroup, and removes the cgroup.
func (c *Client) killRest(e *entry) {
	for begin, warned := time.Now(), false; !e.Cgroup.Empty(); time.Sleep(time.Millisecond) {
		e.Cgroup.Kill()
		if !warned && time.Since(begin) > warnAfter {
			warned = true
			c.log.Error("it survives SIGKILL", "app", string(e.App), "cgroup", string(e.Cgroup))
		}
	}
	e.Cgroup.Remove()
}

// Arm sets the deadline at which the warden kills this process if it has not ended its apps itself.
// 0 means never. Arm never blocks.
func (c *Client) Arm(deadline time.Duration) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if deadline != c.deadline {
		c.deadline, c.deadlineUnsent = deadline, true
		c.wakeUp()
	}
}

// Renew sends new cluster credentials to the current warden and all later ones. It does not wait
// for the warden.
func (c *Client) Renew(credentials json.RawMessage) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opts.Run.Credentials = credentials
	c.sendLocked(message{frame: frame{Credentials: credentials}})
}

// closeMax is how long a warden may take to end after the goodbye.
const closeMax = time.Second

// Close tells the warden to end, and waits for its end. The caller must have ended everything that
// this process has started.
func (c *Client) Close() {
	if c == nil {
		return
	}
	c.mu.Lock()
	c.closing = true
	c.outbox = append(c.outbox, message{frame: frame{Bye: true}})
	c.wakeUp()
	c.mu.Unlock()
	<-c.ended
	if c.cgroups != nil {
		c.cgroups.close()
	}
}

func (c *Client) sendLocked(m message) {
	c.outbox = append(c.outbox, m)
	c.wakeUp()
}

func (c *Client) wakeUp() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *Client) takeOutbox() []message {
	c.mu.Lock()
	defer c.mu.Unlock()
	ms := c.outbox
	c.outbox = nil
	if c.deadlineUnsent {
		c.deadlineUnsent = false
		ms = append([]message{{frame: c.armFrame()}}, ms...)
	}
	return ms
}

// armFrame returns the deadlines for the warden. The agent acts first, then the warden. The kernel
// kills a hanging warden only one lease later. A warden that is just late, on a busy host or after
// a freeze, still has to kill the apps: the kernel kills only the agent and the first process of
// each app.
func (c *Client) armFrame() frame {
	if c.deadline == 0 {
		return frame{Arm: &arm{}}
	}
	return frame{Arm: &arm{At: c.deadline - c.opts.Late/2, Last: c.deadline + c.opts.Run.TTL}}
}

// initialMessages returns the first messages for a new warden: everything that it must know.
func (c *Client) initialMessages() []message {
	c.mu.Lock()
	defer c.mu.Unlock()
	agentRun := c.opts.Run
	if c.cgroups != nil {
		agentRun.Cgroups = c.cgroups.dir
	}
	ms := []message{{frame: frame{Run: &agentRun}}, {frame: c.armFrame()}}
	for _, e := range c.live {
		ms = append(ms, message{frame{Add: &e.Group}, e})
	}
	ms = append(ms, message{frame: frame{All: true}})
	c.deadlineUnsent = false
	c.outbox = slices.DeleteFunc(c.outbox, func(m message) bool { return !m.frame.Bye })
	return ms
}

// Pauses between attempts to start a warden.
const (
	retryMin = 50 * time.Millisecond
	retryMax = 2 * time.Second
)

// run keeps a warden running until Close.
func (c *Client) run() {
	defer close(c.ended)
	for pause := retryMin; ; pause = min(2*pause, retryMax) {
		begun := time.Now()
		err := c.runWarden()
		c.mu.Lock()
		closing := c.closing
		if c.up || c.since.IsZero() {
			c.since = time.Now()
		}
		c.up = false
		c.mu.Unlock()
		if closing {
			return
		}
		c.log.Error("the warden has ended: the node starts another one", "cause", err)
		if time.Since(begun) > retryMax {
			pause = 0
		}
		if c.rest(pause) {
			return
		}
		pause = max(pause, retryMin/2)
	}
}

// rest waits for d, or until Close is called. It reports whether the client is closing.
func (c *Client) rest(d time.Duration) (closing bool) {
	t := time.NewTimer(d)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			return c.isClosing()
		case <-c.wake:
			if c.isClosing() {
				return true
			}
		}
	}
}

func (c *Client) isClosing() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closing
}

// Reasons to replace a warden.
var (
	errSilent = errors.New("it does not answer")
	errGone   = errors.New("it has ended")
)

// runWarden starts a warden and serves it until it has ended.
func (c *Client) runWarden() error {
	p, err := spawn()
	if err != nil {
		return err
	}
	own := samehost.Group{PGID: p.proc.Pid, StartTime: p.start}
	err = c.opts.Groups.Add(own)
	if err == nil {
		err = c.serve(p)
	}
	limit := closeMax
	if err != nil {
		limit = 0 // kill it at once
	}
	p.end(limit) // before its socket closes, because the warden would take that for this agent's end
	c.opts.Groups.Remove(own)
	return err
}

// serve sends messages to the warden and reads its answers. It returns nil when the warden has
// acknowledged the goodbye.
func (c *Client) serve(p *process) error {
	acks := make(chan uint64, 1)
	go p.read(acks)
	t := &talk{process: p, limit: startMax, patience: c.opts.Renew}
	if err := t.send(c.initialMessages()); err != nil {
		return err
	}
	silence := time.NewTimer(startMax)
	defer silence.Stop()
	for {
		select {
		case <-c.wake:
			if err := t.send(c.takeOutbox()); err != nil {
				return err
			}
		case seq, open := <-acks:
			if !open {
				return errGone
			}
			if bye := t.acknowledged(seq); bye {
				return nil
			}
			if len(t.open) == 0 && !c.ready() {
				t.limit = c.opts.Renew
				c.log.Info("warden", "pid", p.proc.Pid)
			}
		case <-silence.C:
			if t.silent() {
				return errSilent
			}
		}
		silence.Stop()
		if len(t.open) > 0 {
			silence.Reset(time.Until(t.until()))
		}
	}
}

// startMax is how long a warden may take to start on a busy host.
const startMax = 3 * time.Second

// graceMax is extra time before a silent warden is replaced. This process may have stood still
// itself, with the answer unread.
const graceMax = 50 * time.Millisecond

// talk tracks the messages to one warden and its answers.
type talk struct {
	*process

	open     []sent        // messages without an acknowledgement, in order
	limit    time.Duration // time for an answer
	patience time.Duration // time for a write to the socket
	grace    time.Time     // end of the extra time, once an answer is overdue
}

type sent struct {
	message

	seq uint64
	at  time.Time
}

func (t *talk) send(ms []message) error {
	for _, m := range ms {
		seq, err := t.write(m.frame, t.patience)
		if err != nil {
			return err
		}
		t.open = append(t.open, sent{m, seq, time.Now()})
	}
	return nil
}

// acknowledged handles an acknowledgement of all messages up to seq. It reports whether the goodbye
// was among them.
func (t *talk) acknowledged(seq uint64) (bye bool) {
	t.grace = time.Time{}
	for len(t.open) > 0 && t.open[0].seq <= seq {
		m := t.open[0].message
		t.open = t.open[1:]
		if m.entry != nil {
			m.entry.acknowledged()
		}
		bye = bye || m.frame.Bye
	}
	return bye
}

// silent reports whether an answer is overdue and the extra time has passed too.
func (t *talk) silent() bool {
	switch {
	case len(t.open) == 0 || time.Now().Before(t.until()):
		return false
	case t.grace.IsZero():
		t.grace = time.Now().Add(graceMax)
		return false
	}
	return true
}

// until returns when the next answer is overdue.
func (t *talk) until() time.Time {
	if !t.grace.IsZero() {
		return t.grace
	}
	return t.open[0].at.Add(t.limit)
}

// ready marks the warden as up. It reports whether it was up before.
func (c *Client) ready() (before bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, c.up = c.up, true
	return before
}
