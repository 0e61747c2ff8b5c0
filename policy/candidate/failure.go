package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
)

// Has a singleton failed, and since when? The answers are for people. No candidate reads them.

// failure is the end of a run that nobody has asked for, and that no other run has followed.
type failure struct {
	node node.Name
	at   policy.Time
	text string
	lost bool // the candidate has died or lost its lease, so no app_exited tells of the end
}

func (s Stored) failure() (_ failure, failed bool) {
	r := s.Record
	switch {
	case r == nil, s.Forgotten, s.Active():
	case s.Overdue():
		missed := s.Written.Add(policy.NewLease(time.Duration(r.TTL), 0).Renew)
		return failure{r.Owner, missed, fmt.Sprintf("%s has stopped renewing its lease, and no other candidate has taken over", r.Owner), true}, true
	case r.Last.Outcome == Succeeded, r.Last.WasRequested():
	case s.isRemoved():
	case r.Last.Node != "":
		return failure{r.Last.Node, r.Since, fmt.Sprintf("on %s, the %s %s", r.Last.Node, r.noun(), r.Last.Text), r.Last.Outcome == Killed}, true
	case r.From != "": // a standby has claimed, but has started nothing
		return failure{r.From, r.Since, fmt.Sprintf("%s has lost its lease, and no other candidate has taken over", r.From), true}, true
	}
	return failure{}, false
}

// isRemoved reports whether a deploy has removed a function that was crashing. A replica that had it would have called it again by now.
func (s Stored) isRemoved() bool {
	r := s.Record
	return r.program().Replica.isSet() && r.Last.Outcome == Failed && s.Age > crashGap
}

// WasRequested reports whether somebody has stopped the run.
func (r Result) WasRequested() bool {
	return r.Requested || r.Outcome == Interrupted || r.saysCtrlC()
}

// takeoverMax is how long a standby may need to claim a free record.
const takeoverMax = 2 * time.Second

// Loss returns the event of a singleton that has lost its owner. Report it only after the wait: until then a standby may take over.
func (s Stored) Loss() (e audit.Event, wait time.Duration, lost bool) {
	f, _ := s.failure()
	if !f.lost {
		return e, 0, false
	}
	r := s.Record
	if wait = takeoverMax; r.Owner != "" {
		wait += time.Duration(r.TTL)
	}
	if len(r.Standbys) > 0 { // the store may have lost its leader together with the owner
		wait += time.Duration(r.TTL)
	}
	e = audit.ReportLoss(r.Name, r.Claim)
	e.Time, e.Node, e.Epoch, e.Detail = f.at.UTC(), f.node, r.Epoch, f.text
	return e, max(wait-s.Age, 0), true
}
