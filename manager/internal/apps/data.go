package apps

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/internal/policy/rehearsal"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/manager/internal/workload"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

const (
	dataEvery     = 5 * time.Second  // how often a node looks at data that is current; at other data every suspectEvery
	dataAnswerMax = 10 * time.Second // a look that takes longer makes the node unfit
)

// WatchData tells the state machine whether this node has the data of each app whose list has this node, until ctx ends.
func (r *Reloader) WatchData(ctx context.Context) {
	watches := map[*config.App]*dataWatch{}
	hadLease := false // until then, the node may not have read the records
	var configured *config.Config
	for st := range r.Agent.Statuses(ctx) {
		c, wanted := r.Agent.Config(), map[*config.App]bool{}
		if c != configured {
			configured = c
			r.configureCopies(c)
		}
		hadLease = hadLease || st.Session != ""
		for i := range c.Apps {
			if app := &c.Apps[i]; len(app.Data) > 0 && hadLease {
				a := findApp(st, app.Name)
				wanted[app] = slices.Contains(slices.Concat(a.Nodes...), st.Node)
				if a.Node != st.Node {
					r.Runners.Stamps.ForgetLack(app.Name)
				}
			}
		}
		for app, w := range watches {
			if !wanted[app] { // after a reload or a new list
				w.stop()
				r.Runners.Stamps.ForgetLack(app.Name)
				delete(watches, app)
			}
		}
		for app, is := range wanted {
			if is && watches[app] == nil {
				w := &dataWatch{Reloader: r, app: app, dirs: workload.Of(r.Runners.definition(c, *app)).VisibleData(), copier: r.Runners.Copies.Of(app.Name)}
				w.stop, watches[app] = async.Start(ctx, w.run), w
			} else if is {
				async.Offer(watches[app].copier.Wake(), struct{}{}) // the record may have changed
			}
		}
	}
	for _, w := range watches {
		w.stop()
	}
}

func (r *Reloader) configureCopies(c *config.Config) {
	all := map[policy.App]storage.Data{}
	for _, app := range c.Apps {
		if app.CopyEvery > 0 {
			all[app.Name] = workload.Of(r.Runners.definition(c, app)).Copied()
		}
	}
	r.Runners.Copies.Configure(all)
}

// findApp returns an empty app if the status lacks it.
func findApp(st *machine.Status, name policy.App) *status.App {
	if i := slices.IndexFunc(st.Apps, func(a status.App) bool { return a.Name == name }); i >= 0 {
		return &st.Apps[i]
	}
	return &status.App{}
}

// dataWatch looks at the directories of one app.
type dataWatch struct {
	*Reloader
	app    *config.App
	dirs   []storage.Dir
	copier *storage.Copier
	stop   func()
}

func (w *dataWatch) run(ctx context.Context) {
	var told appdata.Report
	var seen policy.Revision
	var seenCopy appdata.CopyReport
	var next time.Time
	tell := func(report appdata.Report) {
		if report != told && ctx.Err() == nil {
			told = report
			w.Agent.Post(machine.DataChecked{App: w.app.Name, Report: report})
		}
	}
	for ; len(w.dirs) > 0 && ctx.Err() == nil; async.ReceiveWithin(ctx, w.copier.Wake(), async.UntilBeat(suspectEvery)) {
		if a := findApp(w.Agent.Status(), w.app.Name); a.FailedHere {
			w.Runners.Stamps.UndoFailedStart(ctx, rehearsal.Group(a))
		}
		copied := w.copier.Report()
		stored, err := w.Runners.Stamps.Watched(w.app.Name)
		if err != nil {
			tell(appdata.Report{State: appdata.Unfit, Problem: "can't read the record of the data: " + err.Error()})
			next = time.Time{}
			continue
		} else if stored.Rev == seen && copied == seenCopy && time.Now().Before(next) {
			w.copier.Steer(stored.Record, told)
			continue
		}
		var report appdata.Report
		looked := async.Go(func() { report = w.look(ctx, stored.Record, copied) })
		if !async.ReceiveWithin(ctx, looked, dataAnswerMax) {
			tell(appdata.Report{State: appdata.Unfit, Problem: "the node can't look at the app's data. Look for a mount that hangs"})
			async.Receive(ctx, looked)
			next = time.Time{}
			continue
		}
		tell(report)
		seenCopy = copied
		w.copier.Steer(stored.Record, told)
		if seen, next = stored.Rev, time.Now().Add(suspectEvery/2); report.State == appdata.Fit && report.IsCopy && report.Lag == 0 && report.Copied == 0 {
			next = next.Add(min(dataEvery, w.app.MaxLag/5) - suspectEvery)
		}
	}
}

func (w *dataWatch) look(ctx context.Context, r appdata.Record, copied appdata.CopyReport) appdata.Report {
	if st := w.Agent.Status(); w.app.Schedule.IsSet() && findApp(st, w.app.Name).Node == st.Node {
		w.Runners.Stamps.KeepIdle(ctx, w.app.Name, w.dirs)
	}
	return w.copier.Look(ctx, copied, func() appdata.Report { return w.Runners.Stamps.Look(ctx, r, w.dirs) })
}

// checkData returns why the owner of an app could not start it again on the directories that c names. It may hang.
func (r *Reloader) checkData(c *config.Config, app config.App) error {
	if len(app.Data) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), examineLimit(app))
	defer cancel()
	if err := r.Runners.Stamps.CheckChange(ctx, app.Name, workload.Of(r.Runners.definition(c, app)).VisibleData()); err != nil {
		return fmt.Errorf("%w: %w", config.ErrMachine, err)
	}
	return nil
}

// CheckAcceptance returns why the app could not start here even if its data were accepted.
func (r *Reloader) CheckAcceptance(ctx context.Context, name policy.App) error {
	c := r.Agent.Config()
	app, ok := c.App(name)
	if !ok {
		return nil
	}
	return samehost.AwaitDisk(readFileMax, func() error {
		if why := r.Runners.Stamps.WhyNotAccept(ctx, name, workload.Of(r.Runners.definition(c, *app)).VisibleData()); why != "" {
			return fmt.Errorf("%s. Let the node's user read and write that directory first", why)
		}
		return nil
	})
}

// HasStamps reports whether a start of the app judges any directory.
func (r *Reloader) HasStamps(name policy.App) bool {
	c := r.Agent.Config()
	app, ok := c.App(name)
	return ok && workload.Of(r.Runners.definition(c, *app)).HasStamps()
}
