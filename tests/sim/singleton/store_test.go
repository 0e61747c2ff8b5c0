package singleton

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

type store struct {
	bucket   policy.Identity // empty while there is no bucket
	created  time.Duration
	versions []version // of the record in this bucket; the first one has revision 0
	traps    []*trap

	term   candidate.Term // empty: the store syncs every write
	termAt time.Duration
}

type version struct {
	candidate.Stored
	at time.Duration
}

// A trap springs when a later bucket reuses a revision. Chance alone would almost never do that at the worst moment.
type trap struct {
	bucket policy.Identity
	rev    policy.Revision
	until  time.Duration
	spring func()
}

// delay calls do after d, or earlier if another bucket reuses the revision.
func (w *world) delay(d time.Duration, bucket policy.Identity, rev policy.Revision, do func()) {
	t := &trap{bucket, rev, w.now + d, nil}
	t.spring = func() {
		if i := slices.Index(w.traps, t); i >= 0 {
			w.traps = slices.Delete(w.traps, i, i+1)
			do()
		}
	}
	w.traps = append(w.traps, t)
	w.disturb(d)
	w.after(d, t.spring)
}

func (w *world) last() version { return w.versions[len(w.versions)-1] }

// loseBucket replaces the bucket. There is none for the given time.
func (w *world) loseBucket(d time.Duration) {
	w.log("the bucket is lost for %v", d)
	w.bucket, w.versions, w.forgot = "", []version{{}}, true
	w.disturb(d + w.lease/3) // nothing is announced, so a standby needs its next Look
	create := func() {
		if w.bucket == "" {
			w.bucket, w.created = policy.Identity(w.newID()), w.now
		}
	}
	if d == 0 {
		create()
	}
	w.after(d, create)
}

// losePower restarts the store without some of its last writes.
func (w *world) losePower(lost int) {
	w.log("the power fails, and %d writes are lost", lost)
	w.versions = w.versions[:max(len(w.versions)-lost, 1)]
	w.term, w.termAt = candidate.Term(w.newID()), w.now
	w.forgot, w.highest, w.restarted = true, 0, true // lost epochs may be used again
	w.disturb(2 * w.lease)                           // the owner may need a lease to notice
}

// damage deletes the record, or makes it unreadable. Candidates can't tell the two apart.
func (w *world) damage() {
	if w.bucket != "" {
		w.forgot = true
		w.disturb(0)
		w.put(nil)
	}
}

func (w *world) put(r *candidate.Record) {
	s := candidate.Stored{Rev: w.last().Rev + 1, Record: r}
	if len(w.traps) > 0 {
		// Writes of other keys use revisions too, so the next revision may be any higher one.
		if t := oneOf(w, w.traps...); t.bucket != w.bucket && t.rev >= s.Rev && t.until-w.now < w.upTo(2*w.lease) {
			s.Rev = t.rev
			w.after(w.upTo(w.lease/6), t.spring)
		}
	}
	w.versions = append(w.versions, version{s, w.now})
	w.log("store %s: %d %+v", w.bucket, s.Rev, r)
	for _, p := range w.living {
		w.send(p, w.lease/3, func() { w.deliver(p, candidate.Changed{Stored: s}) })
	}
}

// request sends a request to the store. The result is the store's answer, or the given one after a timeout.
func request[T any](w *world, p *process, timeout T, serve func(answer func(T)), result func(T)) {
	done := false
	finish := func(answer T) {
		if !done {
			done = true
			result(answer)
		}
	}
	w.after(p.Lease.Request, func() { finish(timeout) })
	w.send(p, p.Lease.Request, func() {
		serve(func(answer T) { w.send(p, p.Lease.Request, func() { finish(answer) }) })
	})
}

func (w *world) look(p *process, result func(candidate.Looked)) {
	request(w, p, candidate.Looked{Error: "timeout"}, func(answer func(candidate.Looked)) {
		v := w.last()
		if w.troubled() {
			v = w.versions[max(len(w.versions)-1-w.IntN(oneOf(w, 3, 100)), 0)]
			w.disturb(w.lease / 3)
		}
		if w.forgets && w.troubled() && w.chance(0.1) {
			w.loseBucket(0)
		}
		if w.term != "" && w.troubled() && w.chance(0.1) {
			w.losePower(w.IntN(4))
		}
		w.send(p, p.Lease.Request, func() { // the identity is a second read
			if v.Rev > 0 {
				v.Age = w.ageOf(v.at)
			}
			if w.bucket == "" {
				answer(candidate.Looked{Error: "no bucket"})
			} else {
				answer(candidate.Looked{Stored: v.Stored, Bucket: w.bucket, BucketAge: w.ageOf(w.created),
					Term: w.term, Restarted: w.termAt > w.created, TermAge: w.ageOf(w.termAt)})
			}
		})
	}, result)
}

func (w *world) write(p *process, write candidate.Write, result func(candidate.Wrote)) {
	seen := p.seen
	request(w, p, candidate.Wrote{Error: "timeout"}, func(answer func(candidate.Wrote)) {
		apply := func() {
			switch {
			case w.bucket == "":
				w.disturb(p.Lease.Request)
			case write.Expect != w.last().Rev:
				answer(candidate.Wrote{Outcome: policy.OutcomeRefused})
			default:
				w.noteWrite(&write.Record, seen)
				w.put(&write.Record)
				answer(candidate.Wrote{Outcome: policy.OutcomeOK, Rev: w.last().Rev})
			}
		}
		if w.troubled() && w.chance(0.5) {
			w.disturb(p.Lease.Request)
			w.delay(w.upTo(4*w.lease), w.bucket, write.Expect, apply)
		} else {
			apply()
		}
	}, result)
}

// noteWrite notes what a write means for the checks. seen is the highest epoch that its writer had read.
func (w *world) noteWrite(r *candidate.Record, seen policy.Epoch) {
	old := w.last().Record
	lost := old == nil || old.Bucket != w.bucket
	isClaim := !w.claims[r.Claim]
	w.claims[r.Claim] = true
	if lost && r.Owner != "" && r.Epoch <= w.highest && isClaim && (seen == 0 || seen+policy.EpochGap <= w.highest) {
		w.highest, w.restarted = 0, true
	}
	if r.Term != "" && r.Term != w.term { // a late write can replace a higher epoch
		w.highest = 0
	}
	switch r.Last.Outcome {
	case candidate.Succeeded:
		w.succeeded = true
	case candidate.Failed:
		w.failures++
	}
}

// ageOf returns the time since t, by the clock of the server.
func (w *world) ageOf(t time.Duration) time.Duration {
	return (w.now - t) * (1000 + w.serverSlew) / 1000
}
