// Package trace has the types for what was seen of a cluster from outside: which processes ran
// when, what the store held, and which answers its clients got. Command stagehand and the chaos
// tests write traces. Package checkers reads them.
//
// All instants are readings of CLOCK_BOOTTIME. This clock is the same in all namespaces of a
// machine, and no fault of the tests changes it.
package trace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Instant is a reading of CLOCK_BOOTTIME in nanoseconds. Zero means not set.
type Instant int64

// Add returns i+d.
func (i Instant) Add(d time.Duration) Instant { return i + Instant(d) }

// Sub returns i-j.
func (i Instant) Sub(j Instant) time.Duration { return time.Duration(i - j) }

// Hello is the first message of an app's process to the recorder.
type Hello struct {
	At       Instant `json:"at"` // when the process began to execute its own code
	Instance string  `json:"instance"`
	Role     Role    `json:"role"`
	App      string  `json:"app"`
	Node     string  `json:"node"`
	Session  string  `json:"session"`
	Epoch    uint64  `json:"epoch"`
	Start    string  `json:"start"` // normal, failover or takeover
	From     string  `json:"from"`
}

// Role says whether a process is an app's main process or its child.
type Role string

// The leader is the app's main process, which the node starts. The leader
// starts the child.
const (
	Leader Role = "leader"
	Child  Role = "child"
)

// Line is one line of the recorder's output. It reports that a process has started, exited, been frozen, or run again.
type Line struct {
	At    Instant `json:"at"`
	Proc  int     `json:"proc"` // unique number of the process, because PIDs can be reused
	PID   int     `json:"pid"`  // the PID outside of the host's namespace
	Hello *Hello  `json:"hello,omitempty"`
	// Tick is set for a process that is gone. It is the last time that the process reported
	// running.
	Tick Instant `json:"tick,omitempty"`

	Frozen bool `json:"frozen,omitempty"` // by its node
	Thawed bool `json:"thawed,omitempty"`
}

// Instance is one run of an app, with all its processes.
type Instance struct {
	Hello // from the main process, or else from the first process seen
	Procs []Process
}

// Process is one process of an instance. A freeze counts as its end, unless it runs again.
// Then it has lived all the time, so the checkers find any successor that has begun meanwhile.
type Process struct {
	Proc, PID int
	Role      Role
	Begin     Instant
	End       Instant // 0: alive
	Tick      Instant
	Frozen    bool // it still exists
}

// Begin is when the first process began.
func (in *Instance) Begin() Instant {
	least := in.Procs[0].Begin
	for _, p := range in.Procs {
		least = min(least, p.Begin)
	}
	return least
}

// End returns when the instance's last process exited, or 0 if a process still
// runs.
func (in *Instance) End() Instant {
	var last Instant
	for _, p := range in.Procs {
		if p.End == 0 {
			return 0
		}
		last = max(last, p.End)
	}
	return last
}

// Alive reports whether a process was alive at t.
func (in *Instance) Alive(t Instant) bool {
	end := in.End()
	return in.Begin() <= t && (end == 0 || t < end)
}

// Frozen reports whether a frozen process of the instance exists.
func (in *Instance) Frozen() bool {
	return slices.ContainsFunc(in.Procs, func(p Process) bool { return p.Frozen })
}

// Leading returns the process that the node itself started, if it was seen.
func (in *Instance) Leading() (Process, bool) {
	i := slices.IndexFunc(in.Procs, func(p Process) bool { return p.Role == Leader })
	if i < 0 {
		return Process{}, false
	}
	return in.Procs[i], true
}

func (in *Instance) String() string {
	return fmt.Sprintf("%s on %s (%s, epoch %d)", in.App, in.Node, in.Start, in.Epoch)
}

// Cast builds instances from the recorder's lines.
type Cast struct {
	all      []*Instance
	instance map[string]*Instance
	proc     map[int]*Instance
}

// Add adds the next line.
func (c *Cast) Add(l Line) {
	if c.instance == nil {
		c.instance, c.proc = map[string]*Instance{}, map[int]*Instance{}
	}
	if l.Hello != nil {
		c.begun(l)
		return
	}
	in := c.proc[l.Proc]
	if in == nil {
		return
	}
	for i := range in.Procs {
		if p := &in.Procs[i]; p.Proc == l.Proc {
			p.add(l)
		}
	}
}

func (p *Process) add(l Line) {
	switch {
	case l.Thawed:
		p.End = 0
	case !p.Frozen:
		p.End, p.Tick = l.At, l.Tick
	}
	p.Frozen = l.Frozen
}

func (c *Cast) begun(l Line) {
	in := c.instance[l.Hello.Instance]
	if in == nil {
		in = &Instance{Hello: *l.Hello}
		c.instance[l.Hello.Instance] = in
		c.all = append(c.all, in)
	}
	if l.Hello.Role == Leader {
		in.Hello = *l.Hello
	}
	c.proc[l.Proc] = in
	in.Procs = append(in.Procs, Process{Proc: l.Proc, PID: l.PID, Role: l.Hello.Role, Begin: l.Hello.At})
}

// All returns the instances in the order in which they began.
func (c *Cast) All() []*Instance {
	slices.SortStableFunc(c.all, func(a, b *Instance) int { return cmp.Compare(a.Begin(), b.Begin()) })
	return c.all
}

// Record is one revision of a record of the store.
type Record struct {
	Bucket int     // number of the bucket; revisions start again in each new bucket
	Rev    uint64  // within the bucket
	At     Instant // when it was stored, by the clock of the leading server
	Key    string
	Node   *NodeRecord
	App    *AppRecord
}

// NodeRecord has the fields of a node's session record that the checkers need.
type NodeRecord struct {
	Name    string `json:"name"`
	Session string `json:"session"`
	State   string `json:"state"`
	Seq     uint64 `json:"seq"`
	TTL     string `json:"ttl"`
	Agent   string `json:"agent"`

	Witnesses string `json:"witnesses"` // separated by spaces; the first is the node itself
	Pair      string `json:"pair"`      // the short lease, if one holds
}

// OtherWitnesses returns the witnesses that answer the node's pulses.
func (r *NodeRecord) OtherWitnesses() []string {
	_, others, _ := strings.Cut(r.Witnesses, " ")
	return strings.Fields(others)
}

// Answer is the answer of a witness to a pulse.
type Answer struct {
	Witness    string
	Sent, Seen Instant // when the pulse left, and when the answer was observed
	Short      bool    // the pulse counts only for a short lease
}

// Live is the state of a session that has not ended.
const Live = "live"

// AppRecord has the fields of an app's record that the checkers need.
type AppRecord struct {
	App     string `json:"app"`
	Owner   string `json:"owner"`
	Epoch   uint64 `json:"epoch"`
	Session string `json:"session"`
	SRev    uint64 `json:"srev"`
	Phase   string `json:"phase"`
	Want    string `json:"want"`
	High    uint64 `json:"high"`
	Next    *Slot  `json:"next"`
}

// Slot reserves an app for its next owner.
type Slot struct {
	Node    string `json:"node"`
	Session string `json:"session"`
	Epoch   uint64 `json:"epoch"`
}

// Op is one compare-and-set of a client, from the call to the answer. Each new value is unique.
type Op struct {
	Client       int
	Expect, New  string
	Rev          uint64 // revision of the expected value; used only in reports
	Call, Return Instant
	Outcome      Outcome
}

// Outcome is the result of an Op.
type Outcome int

// The possible outcomes.
const (
	OK Outcome = iota
	Refused
	Unknown // the write may have been applied, or may be applied later
)

func (o Outcome) String() string { return [...]string{"ok", "refused", "unknown"}[o] }
