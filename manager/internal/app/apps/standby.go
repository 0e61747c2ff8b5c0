package apps

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// How does the state machine learn whether this node could start an app? The node asks workload.Problems at its
// boot, when an instance fails, and regularly as a standby.

const (
	standbyEvery = 10 * time.Second // how often a standby examines its apps; less often with hundreds of them
	suspectEvery = time.Second      // the same for an app that has a problem
	answerMax    = 30 * time.Second // an examination that takes longer is a problem itself
)

// suspects are the apps that have a problem, or have had one lately. An app stays for a while after its problem,
// because the state machine may note the failure only after a cleanup.
type suspects struct {
	mu   sync.Mutex
	apps map[policy.App]suspicion
}

type suspicion struct {
	problem error     // nil: it is gone
	seen    time.Time // when there last was a problem
}

// note records the result of an examination that began at the given time.
func (s *suspects) note(app policy.App, problem error, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.apps == nil {
		s.apps = map[policy.App]suspicion{}
	}
	switch seen := s.apps[app].seen; {
	case problem != nil:
		s.apps[app] = suspicion{problem, time.Now()}
	case began.Sub(seen) > standbyEvery:
		delete(s.apps, app)
	case began.After(seen):
		s.apps[app] = suspicion{nil, seen}
	}
}

func (s *suspects) all() map[policy.App]suspicion {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.apps)
}

// broken returns the text of each problem that is still there. The status has one text for a whole group, that of its first
// broken member. So each text includes the later members.
func (s *suspects) broken(c *config.Config) map[policy.App]string {
	all, texts := s.all(), map[policy.App]string{}
	for app, suspect := range all {
		if suspect.problem == nil {
			continue
		}
		errs, group := []error{suspect.problem}, c.Together(app)
		for _, later := range group[slices.Index(group, app)+1:] {
			errs = append(errs, lacks.Of(string(later), all[later].problem))
		}
		texts[app] = lacks.Brief(lacks.Join(errs...))
	}
	return texts
}

func (s *suspects) has(app policy.App) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, found := s.apps[app]
	return found
}

func (s *suspects) hasProblem(app policy.App) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.apps[app].problem != nil
}

// examine notes and returns why an app could not start now.
func (a *Runners) examine(c *config.Config, name policy.App, isOwner bool) (problem error) {
	began := time.Now()
	defer func() { a.suspects.note(name, problem, began) }()
	app, configured := c.App(name)
	if !configured {
		return nil
	}
	w := workload.Of(a.definition(c, *app))
	if !w.Defined() {
		return nil
	}
	problems := w.Problems()
	if isOwner {
		problems = problems.OfStart()
	}
	if isOwner && !a.suspects.hasProblem(name) { // an unmount must not look like a repair
		problems = problems.Lasting()
	}
	if len(problems) == 0 && w.HasProcesses() {
		return a.Dirs.checkRoom()
	}
	return problems.Err()
}

// reexamine is the regular form of examine. Recent answers can only confirm that an app still has no problem.
func (a *Runners) reexamine(c *config.Config, name policy.App, isOwner bool) {
	if app, configured := c.App(name); configured && !a.suspects.has(name) {
		problems := workload.Of(a.routine(c, *app)).Problems()
		if len(problems) == 0 && a.Dirs.checkRoom() == nil {
			return
		}
	}
	_ = a.examine(c, name, isOwner) // it notes the problem
}

// routine returns the definition of an app for a look that the node repeats by itself.
func (a *Runners) routine(c *config.Config, app config.App) workload.Definition {
	d := a.definition(c, app)
	d.Routine = true
	return d
}

// Unfit reports whether an app whose instance has just failed has a problem. WatchProblems then tells when it is gone.
func (r *Reloader) Unfit(name policy.App) bool { return r.Problem(name) != nil }

// Problem returns why an app that this node owns could not start now.
func (r *Reloader) Problem(name policy.App) error {
	return r.Runners.examine(r.Agent.Config(), name, true)
}

// WatchProblems tells the state machine which apps could not start here, until ctx ends.
func (r *Reloader) WatchProblems(ctx context.Context, clock agent.Clock) {
	r.finishFirstLooks(ctx)
	go r.watchForeignMounts(ctx)
	go r.watchStorage(ctx)
	go r.watchFileSystems(ctx)
	go r.watchDRBD(ctx)
	nextRound, looks := time.Now().Add(standbyEvery), slowLooks{}
	for pause := suspectEvery; bus.SleepToBeat(ctx, pause); {
		begun, report, used := time.Now(), machine.ProgramsChecked{Began: clock.Now()}, r.Agent.Config()
		isRound := begun.After(nextRound)
		due := dueApps(r.Agent.Status(), r.Runners.suspects.all(), isRound)
		for _, app := range due {
			if looks.hangs(app.Name, func() { r.Runners.reexamine(used, app.Name, app.Node == r.Roster.Self) }) {
				r.Runners.suspects.note(app.Name, errNoAnswer, begun)
			}
		}
		took := time.Since(begun)
		if pause = suspectEvery; isRound {
			nextRound = begun.Add(min(max(time.Duration(len(due))*standbyEvery/100, standbyEvery), 2*time.Minute) - suspectEvery/2)
		} else {
			pause = min(max(50*took, suspectEvery), standbyEvery)
		}
		r.mu.Lock()
		if len(due) > 0 && used == r.Agent.Config() { // after a reload, the result is outdated
			report.Broken = r.Runners.suspects.broken(used)
			r.Agent.Post(report)
		}
		r.mu.Unlock()
	}
}

var errNoAnswer = errors.New("the node can't look at the app's files. Look for a mount that hangs")

// slowLooks has the examinations that have not ended in time. One that hangs must not hold up those of other apps.
type slowLooks map[policy.App]slowLook

type slowLook struct {
	began time.Time
	done  <-chan struct{}
}

// hangs calls examine(), unless the app's last call is still under way. It reports whether that call has exceeded answerMax.
func (l slowLooks) hangs(app policy.App, examine func()) bool {
	if last, ok := l[app]; ok && !async.Closed(last.done) {
		return time.Since(last.began) > answerMax
	}
	l[app] = slowLook{time.Now(), async.Go(examine)}
	if async.ReceiveWithin(context.Background(), l[app].done, examineMax) {
		delete(l, app)
	}
	return false
}

// dueApps returns the suspects that this node may have to run. A round adds the other suspects, and the apps
// for which the node stands by.
func dueApps(st *machine.Status, suspects map[policy.App]suspicion, isRound bool) (due []*status.App) {
	for i := range st.Apps {
		a := &st.Apps[i]
		if _, suspect := suspects[a.Name]; suspect {
			if isRound || a.Local() || slices.Contains(slices.Concat(a.Nodes...), st.Node) {
				due = append(due, a)
			}
		} else if isRound && !a.Local() && a.Node != st.Node && slices.Contains(a.StartedOn, st.Node) {
			due = append(due, a)
		}
	}
	return due
}
