package machine

import (
	"cmp"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// peer simulates another node. The state machine sees only the peer's heartbeats and session record.
type peer struct {
	r       *rig
	name    node.Name
	process policy.Nonce
	session policy.Session
	n       uint64
	phase   NodePhase
	app     AppHeartbeat
	rec     policy.SessionRecord
	rev     policy.Revision
	renewed Instant

	memory  bool
	vouches bool
	view    policy.Identity
	silent  bool // sends neither heartbeats nor renewals
	mute    bool // renews its lease but sends no heartbeats
	stuck   bool // sends heartbeats but does not renew its lease
}

// join adds a running peer on which the app is not started.
func (r *rig) join(n node.Name) *peer {
	r.t.Helper()
	p := r.stranger(n)
	p.register("s-" + string(n))
	return p
}

// standby adds a running peer on which the app is started.
func (r *rig) standby(n node.Name) *peer {
	r.t.Helper()
	p := r.stranger(n)
	p.app.Started, p.app.Type = true, policy.Temporary
	p.register("s-" + string(n))
	return p
}

// stranger returns a peer that has no session and has sent no heartbeat yet.
func (r *rig) stranger(n node.Name) *peer {
	p := &peer{
		r: r, name: n, process: policy.Nonce("agent-" + string(n)), phase: PhaseUp, app: AppHeartbeat{App: theApp},
		rec: policy.SessionRecord{
			Node: n, State: policy.SessionLive, Host: policy.Host{MachineID: string(n)}, TTL: policy.Duration(3 * time.Second),
		},
		silent: true,
	}
	r.peers = append(r.peers, p)
	return p
}

// register stores a live session and sends a heartbeat.
func (p *peer) register(session string) {
	p.r.t.Helper()
	p.session, p.silent, p.phase = policy.Session(session), false, PhaseUp
	p.rec.Session, p.rec.Process, p.rec.State = p.session, p.process, policy.SessionLive
	p.renew()
	p.speak()
}

func (p *peer) renew() {
	p.r.t.Helper()
	p.rec.Seq++
	p.renewed = p.r.now
	p.rev = p.r.putNode(p.rec).Rev
}

func (p *peer) speak() {
	p.r.t.Helper()
	p.n++
	b := Heartbeat{Node: p.name, Process: p.process, Session: p.session, N: p.n, Phase: p.phase, Full: true, Digest: "d",
		Capability: currentCapability, Identity: p.view, Memory: p.memory, Vouches: p.vouches}
	if p.app != (AppHeartbeat{App: theApp}) {
		b.Apps = []AppHeartbeat{p.app}
	}
	p.r.step(Heard{Heartbeat: b})
}

// says changes what the peer's heartbeats say about the app.
func (p *peer) says(change func(*AppHeartbeat)) {
	p.r.t.Helper()
	change(&p.app)
	p.speak()
}

// live sends the peer's regular heartbeats and renewals.
func (p *peer) live() {
	p.r.t.Helper()
	if p.silent || p.r.exit != nil {
		return
	}
	if !p.mute {
		p.speak()
	}
	if !p.stuck && p.rec.State == policy.SessionLive && p.r.now.Sub(p.renewed) >= 500*time.Millisecond {
		p.renew()
	}
}

// ends marks the peer's session as ended, and makes the peer silent.
func (p *peer) ends(state policy.SessionState) {
	p.r.t.Helper()
	p.silent = true
	p.rec.State = state
	p.rev = p.r.putNode(p.rec).Rev
}

// returns restarts the peer as a new process.
func (p *peer) returns() {
	p.r.t.Helper()
	p.process += "'"
	p.n = 0
	p.register(string(p.session) + "'")
}

// suspected keeps the peer silent until the node under test suspects that the peer is down.
func (p *peer) suspected() {
	p.r.t.Helper()
	p.silent = true
	p.r.step(Disconnected{Node: p.name})
}

// slot returns a Slot for the peer's session.
func (p *peer) slot(epoch policy.Epoch) policy.Slot {
	return policy.Slot{Node: p.name, Session: cmp.Or(p.session, "unseen"), SRev: p.rev, Nonce: policy.Nonce("claim-" + string(p.name)), Epoch: epoch}
}

// free returns the record of an app without an owner.
func free(high policy.Epoch) policy.AppRecord {
	return policy.AppRecord{App: theApp, High: high, Want: policy.WantRun}
}

// ownedBy returns the record of an app that runs on p.
func ownedBy(p *peer, epoch policy.Epoch) policy.AppRecord {
	return policy.AppRecord{
		App: theApp, High: epoch, Want: policy.WantRun, Owner: p.slot(epoch), Phase: policy.PhaseRunning,
		StartType: policy.StartNormal,
	}
}

// follow makes the node under test (n2) a standby. n1 runs the app but won't claim it again, so n2
// gets the app when it becomes free.
func (r *rig) follow() *peer {
	r.t.Helper()
	p := r.join(n1)
	r.put(ownedBy(p, 4))
	r.call(VerbStart)
	if err := r.answer(); err != nil {
		r.t.Fatal(err)
	}
	r.quiet()
	return p
}

// claims makes the node claim a free app. It returns the write, which is not acknowledged yet.
func (r *rig) claims() Write {
	r.t.Helper()
	r.put(free(4))
	r.call(VerbStart)
	return r.write(OpClaim)
}

// starting makes the node the app's owner. The app has not finished starting.
func (r *rig) starting() (StartApp, policy.Record) {
	r.t.Helper()
	c := r.ok(r.claims())
	return r.start(), c
}

// owns makes the node the owner of a running app.
func (r *rig) owns() (InstanceID, policy.Record) {
	r.t.Helper()
	s, _ := r.starting()
	r.step(Started{Run: s.Run})
	c := r.ok(r.write(OpRunning))
	r.replies = nil
	return s.Run, c
}

// edit stores the app's record with a change, as another node would write it.
func (r *rig) edit(change func(*policy.AppRecord)) policy.Record {
	r.t.Helper()
	rec := *r.records[policy.AppKey(theApp)].App
	change(&rec)
	return r.put(rec)
}
