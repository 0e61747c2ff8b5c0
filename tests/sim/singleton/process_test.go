package singleton

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

// helloEvery is how long the loss of a hello has an effect.
const helloEvery = 5 * time.Second

// process is a candidate with its warden, on a machine of its own.
type process struct {
	*candidate.Machine
	drift  time.Duration // in millionths
	offset time.Duration // of the time of day
	born   time.Duration

	dead, frozen bool
	certifies    bool // the warden has survived the candidate
	cutUntil     time.Duration
	inbox        []candidate.Input // arrived during a freeze
	wake         time.Duration     // by the process's clock

	seen   policy.Epoch     // the highest epoch that a Look has shown
	rev    policy.Revision  // the last revision that the process has heard of
	bucket policy.Identity  // the last bucket that a Look has shown
	term   candidate.Term   // the last term that a Look has shown
	result candidate.Result // of a job that is neither recorded nor warned about

	second time.Duration // wakes counts the timers in this second
	wakes  int
}

// run is one run of the command.
type run struct {
	*process
	epoch    policy.Epoch
	deadline time.Duration
	dying    bool
}

func (w *world) clock(p *process) candidate.Time {
	const someDate policy.Time = 1_800_000_000_000
	return candidate.Time{Boot: time.Hour + w.now + w.now*p.drift/1e6, Wall: someDate.Add(w.now + p.offset)}
}

// until returns the real time until the process's clock shows the given time.
func (w *world) until(p *process, boot time.Duration) time.Duration {
	return (boot-w.clock(p).Boot)*1e6/(1e6+p.drift) + 2
}

func (w *world) spawn(command string, offset time.Duration) {
	id := w.newID()
	p := &process{drift: oneOf(w, -1000, 1000, w.upTo(2000)-1000), offset: offset, born: w.now}
	w.add(p, candidate.Config{
		Name: "work", Self: candidate.NameOf(w.ids, "host"), Process: policy.Nonce(id), Command: command, Priority: oneOf(w, 0, 0, 1, 2),
		Lease: policy.NewLease(oneOf(w, w.leases...), 0), Job: w.job, Clock: id, NewID: w.newID,
		NewCommand: w.newCommand, Votes: func() bool { return w.peers },
	})
}

// add starts a candidate.
func (w *world) add(p *process, c candidate.Config) {
	p.Machine = candidate.New(c, w.clock(p))
	if len(w.living) == 0 {
		w.idleSince = w.now
	}
	w.living = append(w.living, p)
	w.log("%s starts: %q, priority %d, lease %v", p.Self, p.Command, p.Priority, p.Lease.TTL)
	w.step(p)
}

func (w *world) deliver(p *process, in candidate.Input) {
	switch {
	case p.dead:
	case p.frozen:
		p.inbox = append(p.inbox, in)
	default:
		switch in := in.(type) {
		case candidate.Changed:
			p.rev = in.Rev
		case candidate.Looked:
			if in.Error == "" {
				p.rev, p.bucket, p.term = in.Rev, in.Bucket, in.Term
			}
			if in.Record != nil {
				p.seen = max(p.seen, in.Record.Epoch)
			}
		}
		w.step(p, in)
	}
}

func (w *world) step(p *process, inputs ...candidate.Input) {
	if p.dead || p.frozen {
		return
	}
	now, before := w.clock(p), p.Deadline()
	actions := p.Step(now, inputs...)
	if *flagLog && len(inputs)+len(actions) > 0 {
		w.log("%s: %T%+v -> %T%+v", p.Self, append(inputs, nil)[0], inputs, append(actions, nil)[0], actions)
	}
	w.require(before == 0 || before > now.Boot || p.Deadline() <= before, "deadline: it has moved after it had passed")
	for _, a := range actions {
		w.act(p, a)
	}
	if r := w.running; r != nil && r.process == p && r.deadline != p.Deadline() {
		w.setDeadline(r)
	}
	if wake := p.Wake(); !p.dead && (p.wake <= now.Boot || wake < p.wake) {
		w.require(wake > now.Boot, "busy: Wake is not in the future")
		p.wake = wake
		w.after(w.until(p, wake), func() { w.ring(p, wake) })
	}
}

func (w *world) ring(p *process, wake time.Duration) {
	if p.wake != wake {
		return
	}
	if second := w.now.Truncate(time.Second); second != p.second {
		p.second, p.wakes = second, 0
	}
	p.wakes++
	w.require(p.wakes <= 100, "busy: more than 100 timers in one second")
	w.step(p)
}

func (w *world) act(p *process, action candidate.Action) {
	standsBy := w.steady() && w.running != nil && w.running.process != p && w.job == candidate.Job{}
	switch a := action.(type) {
	case candidate.Look:
		w.require(!standsBy || p.bucket == "", "idle: a standby reads")
		w.look(p, func(l candidate.Looked) { w.deliver(p, l) })
	case candidate.Write:
		w.require(!standsBy, "idle: a standby writes")
		w.write(p, a, func(answer candidate.Wrote) { w.deliver(p, answer) })
	case candidate.Hello:
		for _, to := range w.living {
			if to != p {
				w.send(oneOf(w, p, to), 0, func() { w.deliver(to, a) })
			}
		}
	case candidate.Start:
		w.start(p, a)
	case candidate.Emit:
		w.events = append(w.events, a.Event)
	case candidate.Note:
		if strings.Contains(a.Text, "may run the job again") {
			p.result = candidate.Result{}
		}
	case candidate.End:
		w.require(w.running == nil || w.running.process != p, "end: the command still runs")
		w.require(a != candidate.TwoClusters(), "end: one cluster counts as two")
		recorded := slices.ContainsFunc(w.versions, func(v version) bool {
			return v.Record != nil && v.Record.Last.Node == p.result.Node && v.Record.Last.Outcome == p.result.Outcome
		})
		w.require(p.result.Outcome == "" || recorded || w.forgot, "job: its end is not recorded, and there is no warning")
		w.remove(p)
	}
}

func (w *world) remove(p *process) {
	p.dead, w.idleSince = true, w.now
	w.living = slices.DeleteFunc(slices.Clone(w.living), func(q *process) bool { return q == p })
}

func (w *world) start(p *process, s candidate.Start) {
	w.require(w.running == nil, "two at once: %s has started", p.Self)
	w.require(s.Epoch > w.highest, "epoch: %d comes after %d", s.Epoch, w.highest)
	if !w.forgot {
		w.require(!w.job.Once || !w.succeeded, "job: it runs again after its success")
		w.require(!w.job.Once || w.failures <= w.job.Retry, "job: it runs again after %d failures", w.failures)
		w.require(!w.job.Skip || w.starts == 0, "job: it runs twice in one window")
	}
	r := &run{process: p, epoch: s.Epoch}
	w.running = r
	if p.term == w.term { // otherwise the power has failed since the claim; see losePower
		w.highest = s.Epoch
	}
	w.starts++
	started := candidate.Started{At: w.clock(p).Boot}
	w.after(0, func() { w.deliver(p, started) })
	if w.job != (candidate.Job{}) {
		w.after(1+w.upTo(oneOf(w, w.lease/100, w.lease)), func() { w.end(r, oneOf(w, candidate.Succeeded, candidate.Failed, candidate.Failed)) })
	}
}

// setDeadline passes the deadline to the warden, which also acts while the candidate is frozen.
func (w *world) setDeadline(r *run) {
	deadline := r.Deadline()
	r.deadline = deadline
	w.after(w.until(r.process, deadline), func() {
		if r.deadline == deadline && w.running == r {
			w.require(!w.steady(), "steady: the command is killed without a fault")
			w.killCommand(r)
		}
	})
}

func (w *world) killCommand(r *run) {
	if longest := r.Lease.Kill + r.Lease.Late; !r.dying {
		r.dying = true
		w.after(oneOf(w, longest, 1+w.upTo(longest)), func() { w.end(r, candidate.Killed) })
	}
}

func (w *world) end(r *run, outcome candidate.Outcome) {
	if w.running != r {
		return
	}
	w.running, w.idleSince = nil, w.now
	p, result := r.process, candidate.Result{Node: r.Self, Outcome: outcome, Text: "has ended"}
	if w.job.Once && outcome != candidate.Killed {
		p.result = result
	}
	if p.certifies {
		w.certify(p, result, w.now+p.Lease.TTL)
	}
	w.deliver(p, candidate.Ended{Outcome: outcome, Text: result.Text, At: w.clock(p).Boot})
}

// kill is kill -9. If the warden dies too, the kernel kills the command.
func (w *world) kill(p *process, wardenLives bool) {
	w.log("%s is killed; its warden lives: %v", p.Self, wardenLives)
	p.certifies = wardenLives
	w.remove(p)
	w.disturb(0)
	if r := w.running; r != nil && r.process == p {
		w.killCommand(r)
	}
}

// certify does what campaign.Watched does.
func (w *world) certify(p *process, result candidate.Result, until time.Duration) {
	retry := func() {
		if w.now < until {
			w.after(10*time.Millisecond, func() { w.certify(p, result, until) })
		}
	}
	w.look(p, func(l candidate.Looked) {
		now := w.clock(p)
		death := policy.Death{Process: p.Process, Proof: policy.ProofWarden, By: p.Self, At: now.Wall, Clock: p.Clock, Mono: now.Boot}
		switch record, owned := candidate.Certify(l.Stored, result, death); {
		case l.Error != "":
			retry()
		case owned:
			w.write(p, candidate.Write{Record: record, Expect: l.Rev}, func(answer candidate.Wrote) {
				if answer.Outcome == policy.OutcomeOK {
					w.events = append(w.events, audit.ReportDeath(p.Self, record.Death)...)
				} else {
					retry()
				}
			})
		}
	})
}

func (w *world) freeze(p *process, d time.Duration) {
	if p.frozen {
		return
	}
	w.log("%s is frozen", p.Self)
	p.frozen = true
	w.delay(d, "", p.rev, func() {
		inbox := p.inbox
		p.frozen, p.inbox = false, nil
		if len(inbox) == 0 || w.chance(0.5) { // the timer may come before the inputs
			w.step(p)
		}
		for _, in := range inbox {
			w.deliver(p, in)
		}
	})
}

// reconnect tells the processes, after d, that their connection is back.
func (w *world) reconnect(d time.Duration, all ...*process) {
	w.disturb(d)
	for _, p := range all {
		w.after(d, func() { w.deliver(p, candidate.Reconnected{}) })
	}
}
