package incident

import (
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

// When does an incident begin, change and end?

const (
	// aftermath is how long the consequences of a trouble keep coming, and those of a node's return.
	aftermath = 2 * time.Minute
	// ownLife is how long a trouble lasts before it gets a message, although it seemed to be a consequence of another.
	ownLife = 15 * time.Minute

	// An incident that begins for the third time within flapTime ends only after flapCalm.
	flapTime = time.Hour
	flapCalm = 15 * time.Minute
)

// Decide brings the Book up to date with the last status, and puts the messages into its outbox.
func (w *Watch) Decide(b *Book) {
	w.excuseOwnReceiver(b)
	w.tellFacts(b)
	for i := range b.Open {
		w.forgetEnded(&b.Open[i])
	}
	w.join(b)
	w.begin(b)
	var open []Incident
	for i := range b.Open {
		if in := &b.Open[i]; w.isOver(in) {
			w.end(b, in)
		} else {
			w.follow(b, in)
			open = append(open, *in)
		}
	}
	b.Open = open
	if len(open) == 0 {
		b.Seer = ""
	}
}

// excuseOwnReceiver keeps a receiver from hearing of its own failure, when that is over. While messages wait, the receiver
// that fails may be this one. The failure of another receiver is news like any other.
func (w *Watch) excuseOwnReceiver(b *Book) {
	if s := w.sightings[Key{Kind: trouble.ReceiverFails}]; s != nil && len(b.Outbox) > 0 {
		s.first = w.now
		s.since = w.now
	}
}

// forgetEnded lets go of the troubles that have ended while others keep the incident open. If one comes again, that is news.
func (w *Watch) forgetEnded(in *Incident) {
	wait := aftermath
	if in.Lowered || in.Flaps {
		wait = flapCalm
	}
	hasEnded := func(k Key) bool { return k != in.Lead && w.goneFor(k) >= wait }
	in.Named = slices.DeleteFunc(in.Named, hasEnded)
	in.Joined = slices.DeleteFunc(in.Joined, hasEnded)
	if len(in.Joined) == 0 { // as it comes from the store
		in.Joined = nil
	}
}

// strays returns the troubles that belong to no incident.
func (w *Watch) strays(b *Book) []*sighting {
	taken := map[Key]bool{}
	for i := range b.Open {
		for _, k := range b.Open[i].keys() {
			taken[k] = true
		}
	}
	return w.presentWhere(func(s *sighting) bool { return !taken[s.Key] })
}

// join adds new troubles to the incidents whose consequence they are.
func (w *Watch) join(b *Book) {
	for _, s := range w.strays(b) {
		if i := slices.IndexFunc(b.Open, func(in Incident) bool { return w.causes(&in, s) }); i >= 0 {
			b.Open[i].Joined = append(b.Open[i].Joined, s.Key)
		}
	}
}

func (w *Watch) causes(in *Incident, s *sighting) bool {
	if s.Kind == trouble.Drained || s.Kind == trouble.Paused { // the admin is at work, and the end must not wait for that
		return false
	}
	keys := in.keys()
	if slices.ContainsFunc(keys, func(k Key) bool { return k.explains(s.Key) }) {
		return true
	}
	isRelated := func(k Key) bool { return areRelated(w.doc, k, s.Key) }
	return in.InCare == s.inCare && slices.ContainsFunc(keys, w.isRecent) && slices.ContainsFunc(keys, isRelated)
}

// isRecent reports whether a trouble has just begun, or its node has just recovered from it. An app may then move back.
func (w *Watch) isRecent(k Key) bool {
	s := w.sightings[k]
	if s == nil {
		return false
	}
	hasReturned := k.Node != "" && s.last.Before(w.now) && w.now.Sub(s.last) < aftermath
	return hasReturned || w.now.Sub(s.first) < aftermath
}

// begin opens an incident for each trouble that has lasted too long, together with those of the same cause.
func (w *Watch) begin(b *Book) {
	strays := w.strays(b)
	for {
		i := slices.IndexFunc(strays, func(s *sighting) bool { return s.isDue(w.now) })
		if i < 0 {
			return
		}
		lead := strays[i]
		members := w.gather(lead, strays)
		strays = slices.DeleteFunc(strays, func(s *sighting) bool { return slices.Contains(members, s) })
		if lead.severity() != trouble.Critical && w.isRecovering(members) {
			continue
		}
		in := Incident{ID: b.takeID(w.now), Began: policy.TimeOf(lead.first), InCare: lead.inCare}
		for _, s := range members {
			in.Began = min(in.Began, policy.TimeOf(s.first))
		}
		w.tell(b, &in, members)
		in.Flaps = b.endings(in.Lead, w.now) >= 2
		b.Open = append(b.Open, in)
		if b.Seer == "" {
			b.Seer = w.doc.Node
		}
	}
}

// gather returns the troubles that have one cause with the lead, the worst first.
func (w *Watch) gather(lead *sighting, strays []*sighting) []*sighting {
	found := []*sighting{lead}
	isFound := map[*sighting]bool{lead: true}
	for i := 0; i < len(found); i++ {
		for _, s := range strays {
			isOrder := (s.Kind == trouble.Drained || s.Kind == trouble.Paused) && s.Kind != lead.Kind
			if !isFound[s] && !isOrder && s.inCare == lead.inCare && areAlike(w.doc, found[i].Key, s.Key) {
				found = append(found, s)
				isFound[s] = true
			}
		}
	}
	return w.presentWhere(func(s *sighting) bool { return isFound[s] })
}

// isRecovering reports whether it will soon be known if clients are served. A message waits for that, because its level
// depends on it.
func (w *Watch) isRecovering(members []*sighting) bool {
	return slices.ContainsFunc(members, func(s *sighting) bool {
		return s.severity() == trouble.Critical && s.patience <= forFailover && !s.isDue(w.now) && w.now.Sub(s.first) < forFailover
	})
}

// follow sends a further message if the last one has become misleading.
func (w *Watch) follow(b *Book, in *Incident) {
	keys := in.keys()
	isMember := map[Key]bool{}
	for _, k := range keys {
		isMember[k] = true
	}
	members := w.presentWhere(func(s *sighting) bool { return isMember[s.Key] })
	i := slices.IndexFunc(members, func(s *sighting) bool { return s.isDue(w.now) })
	if i < 0 {
		return
	}
	level := members[i].severity()
	hasOwnLife := func(s *sighting) bool {
		explains := func(k Key) bool { return k.explains(s.Key) }
		return slices.Contains(in.Joined, s.Key) && w.now.Sub(s.first) >= ownLife && s.isDue(w.now) && !slices.ContainsFunc(in.Named, explains)
	}
	switch {
	case level.Exceeds(in.Level):
	case in.Level.Exceeds(level):
		// Only the first time is quick, or an app that comes and goes would wake people again and again.
		wait := calm
		if in.Lowered || in.Flaps {
			wait = flapCalm
		}
		if slices.ContainsFunc(keys, func(k Key) bool { return k.Kind.Severity().Exceeds(level) && w.goneFor(k) < wait }) {
			return
		}
		in.Lowered = true
	case w.isRecovering(members):
		return
	case w.goneFor(in.Lead) >= w.waitForNewLead(in), slices.ContainsFunc(members, hasOwnLife):
	default:
		return
	}
	w.tell(b, in, members)
}

// waitForNewLead is how long the lead must be gone before a message says which troubles remain.
func (w *Watch) waitForNewLead(in *Incident) time.Duration {
	if in.Lead.isRoot() {
		return aftermath
	}
	return flapCalm
}

// tell posts a message about the present troubles of an incident. At least one of them is due.
func (w *Watch) tell(b *Book, in *Incident, members []*sighting) {
	lead := members[slices.IndexFunc(members, func(s *sighting) bool { return s.isDue(w.now) })]
	var ended string
	if in.Told > 0 && w.goneFor(in.Lead) >= calm {
		ended = in.LeadText
	}
	for _, s := range members {
		if !slices.Contains(in.Named, s.Key) {
			in.Named = append(in.Named, s.Key)
		}
	}
	in.Joined = slices.DeleteFunc(in.Joined, func(k Key) bool { return slices.Contains(in.Named, k) })
	in.Level = lead.severity()
	in.Lead = lead.Key
	in.LeadText = short(lead.trouble.Text)
	in.Told++
	b.post(w.troubleMessage(in, lead, members, ended))
}

func (w *Watch) isOver(in *Incident) bool {
	wait := calm
	if in.Flaps {
		wait = flapCalm
	}
	if in.Lead.Kind == trouble.NoNotifier && w.hasFewNotifiers { // it has only become a notice, because a further one is gone
		return false
	}
	return !slices.ContainsFunc(in.keys(), func(k Key) bool { return w.goneFor(k) < wait })
}

func (w *Watch) end(b *Book, in *Incident) {
	in.Told++
	b.postEnd(w.endMessage(in))
	b.Ended = slices.DeleteFunc(b.Ended, func(e Ending) bool { return w.now.Sub(e.At.UTC()) > flapTime })
	b.Ended = append(b.Ended, Ending{Lead: in.Lead, At: policy.TimeOf(w.now)})
}

// endings counts the recent incidents with this lead.
func (b *Book) endings(lead Key, now time.Time) (count int) {
	for _, e := range b.Ended {
		if e.Lead == lead && now.Sub(e.At.UTC()) <= flapTime {
			count++
		}
	}
	return count
}
