package storage

import (
	"sync"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// lossReporter lets the first start of a group report the losses of all members. The others may start a minute later,
// and one of their disks may hang, so it uses the last look at their directories.
type lossReporter struct {
	mu       sync.Mutex
	looks    map[policy.App]look // only of apps that don't run here
	reported appdata.Reported
}

// look is what a standby has found in the directories of an app.
type look struct {
	record    appdata.Record
	found     []appdata.Found
	unstamped time.Duration // see appdata.Start
}

// rememberLook drops a look during a start, which may have found that start's own stamps.
func (st *Stamper) rememberLook(app policy.App, l look) {
	st.losses.mu.Lock()
	defer st.losses.mu.Unlock()
	if o, ok := st.owners.Load(app); !ok || !o.(*owner).runs.Load() {
		st.losses.looks[app] = l
	}
}

func (st *Stamper) forgetLook(app policy.App) {
	st.losses.mu.Lock()
	defer st.losses.mu.Unlock()
	delete(st.losses.looks, app)
}

// reportLosses is called for each start, with what that start has found.
func (st *Stamper) reportLosses(app policy.App, start appdata.Start, own look) {
	for _, loss := range st.losses.news(app, st.Group(app), start, own) {
		st.Lost(app, start.Epoch, loss)
	}
}

func (r *lossReporter) news(app policy.App, group []policy.App, start appdata.Start, own look) []appdata.GroupLoss {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.looks, app)
	var others []appdata.Loss
	for _, member := range group {
		if l, ok := r.looks[member]; ok {
			others = append(others, l.losses(member, start)...)
		}
	}
	return r.reported.News(own.losses(app, start), others)
}

func (l look) losses(app policy.App, start appdata.Start) []appdata.Loss {
	l.record.App = app // a record that the store lacks has no name
	start.Unstamped = l.unstamped
	return appdata.Losses(l.record, start, l.found)
}
