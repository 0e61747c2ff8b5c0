package compose

// How does the stand-in start the services, notice their ends, and restart them? members.go keeps the state.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/resource/project"
)

const (
	askEvery     = 2 * time.Second     // how often Docker gets a question about a running container
	askSoon      = 5 * systemd.Tick    // the same until the container has started, and has passed its healthcheck
	endMax       = systemd.WorkMax / 2 // how long Docker may take to tell how a container has ended
	comebackMax  = 5 * time.Second     // from the stop to the start in a "docker restart"
	lastWordsMax = 5 * time.Second     // how long compose may take to notice a failure of the start
)

var (
	errLoop = errors.New("has used up the app's restarts")
	errIll  = errors.New("fails its healthcheck")
)

// watch follows each container in a goroutine. Only a container without processes needs an answer of Docker, so the project
// survives a hang of the daemon.
type watch struct {
	*instance
	over      context.Context // ends with the project's failure, or at SIGTERM
	finish    context.CancelCauseFunc
	tasks     sync.WaitGroup
	daemonRun string        // see Daemon.run
	changed   chan struct{} // wakes oversee()

	mu       sync.Mutex
	members  members // only the goroutine of a member changes it, except for its field stopping
	reported []byte
	ill      string // see Report.Unhealthy
}

func (r *instance) watch(ctx context.Context, in StandIn) *watch {
	w := &watch{instance: r, members: newMembers(in, r.input.Model, r.containers, ReadReport(r.name))}
	w.changed = make(chan struct{}, 1)
	w.daemonRun = r.daemon.run(ctx)
	w.over, w.finish = context.WithCancelCause(ctx)
	for _, m := range w.members.all {
		w.tasks.Go(func() { w.finish(w.follow(w.over, m)) })
	}
	w.tasks.Go(func() { w.finish(w.oversee(w.over)) })
	return w
}

func (w *watch) locked(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// update is like locked, for a change that the report may show.
func (w *watch) update(change func()) {
	w.locked(change)
	async.Offer(w.changed, struct{}{})
}

// end returns the containers with their present processes. No restart begins afterwards.
func (w *watch) end() (all []Container) {
	w.finish(nil)
	w.tasks.Wait()
	for _, m := range w.members.all {
		all = append(all, m.Container)
	}
	return all
}

// start returns when compose has started all services. compose gives up if a service ends while another waits for it.
// So it runs again after the restart of such a service, without the services that have finished.
func (w *watch) start(ctx context.Context) (err error) {
	defer systemd.StayAwake(w.name)()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.over, func() { time.AfterFunc(lastWordsMax, cancel) })()
	services := w.input.names()
	for restarts := 0; len(services) > 0; {
		if err = w.input.Start(ctx, services); err == nil {
			break
		}
		before := restarts
		for begin := time.Now(); time.Since(begin) < lastWordsMax && restarts == before && async.Sleep(w.over, systemd.Tick); {
			restarts = w.restarts()
		}
		w.await(func(m *member) bool { return m.phase != down })
		if w.over.Err() != nil && ctx.Err() != nil {
			return context.Cause(w.over)
		} else if w.over.Err() != nil {
			return fmt.Errorf("%w; %w", context.Cause(w.over), err)
		} else if restarts == before {
			return err
		}
		w.locked(func() { services = w.members.unfinished() })
	}
	w.locked(func() { w.members.up = true })
	if w.await(func(m *member) bool { return m.phase != unstarted }); errors.Is(context.Cause(w.over), errEscape) {
		return context.Cause(w.over)
	}
	return w.publish()
}

func (w *watch) restarts() (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.members.all {
		n += m.crashes.Restarts
	}
	return n
}

// await returns when each member has been in a fitting state, or when the project is over.
func (w *watch) await(fits func(*member) bool) {
	for left := slices.Clone(w.members.all); ; {
		if w.locked(func() { left = slices.DeleteFunc(left, fits) }); len(left) == 0 || !async.Sleep(w.over, systemd.Tick/5) {
			return
		}
	}
}

// oversee keeps the report current, and returns when the project as a whole has failed.
func (w *watch) oversee(ctx context.Context) error {
	guarded, cancel := lifeOf(ctx, anyProcess(w.cgroup(sentry.Of(w.name))))
	defer cancel()
	for w.awaitChange(ctx, guarded) {
		var done bool
		if w.locked(func() { done = len(w.members.unfinished()) == 0 }); done {
			return errors.New("all services have ended")
		} else if w.cgroup(sentry.Of(w.name)).Empty() {
			return errors.New("somebody has ended " + sentry.Of(w.name))
		}
		_ = w.publish() // the next round tries again
		var ill string
		var stranded error
		if w.locked(func() { ill, stranded = w.ill, w.members.stranded(time.Now()) }); ill != "" {
			return fmt.Errorf("the service %s %w", ill, errIll) // the stand-in stops the project itself, so that the grace periods hold
		} else if stranded != nil {
			return stranded
		}
	}
	return nil
}

// awaitChange waits for a tick, or longer while the members are steady and the sentry lives. It returns false when ctx ends.
func (w *watch) awaitChange(ctx, guarded context.Context) bool {
	var steady bool
	w.locked(func() { steady = w.members.areSteady(time.Now()) })
	if steady {
		async.ReceiveWithin(guarded, w.changed, askEvery)
	}
	return async.Sleep(ctx, async.UntilBeat(systemd.Tick))
}

func (w *watch) publish() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	r, file := w.members.report(time.Now(), func(c Container) bool { return w.members.ready || w.runs(c) }), reportOf(w.name)
	w.ill, r.PID, r.Ready = r.Unhealthy, os.Getpid(), r.Ready && w.over.Err() == nil
	text, _ := json.Marshal(r)
	if bytes.Equal(text, w.reported) {
		return nil
	}
	err := disk.Write(file, text, disk.Options{Temporary: file + ".new", NoSync: true})
	if err == nil {
		w.reported = text
	}
	return err
}

// follow returns an error when the failure of a container ends the project.
func (w *watch) follow(ctx context.Context, m *member) (err error) {
	for asked := time.Now(); err == nil && m.awaitLook(ctx); {
		var up bool
		w.locked(func() { up = w.members.up })
		pause := askEvery - askSoon // the last answer came a little after its beat
		if m.phase == unstarted || m.State.Health.Status == "starting" || time.Since(m.State.StartedAt) < 2*askEvery {
			pause = askSoon
		}
		switch runs := w.runs(m.Container); {
		case !runs && m.phase == finished:
		case !runs && (m.phase != unstarted || up):
			err = w.ended(ctx, m)
		case runs && m.phase != running, time.Since(asked) >= pause:
			err, asked = w.ask(ctx, m), time.Now()
		}
	}
	return err
}

// awaitLook returns when follow() must look at the container again. It returns false when ctx ends.
func (m *member) awaitLook(ctx context.Context) bool {
	if m.phase == finished { // only a person can start it again
		return async.Sleep(ctx, async.UntilBeat(askSoon))
	}
	if m.isSteady(time.Now()) {
		life, cancel := lifeOf(ctx, m.State.Pid)
		defer cancel()
		if async.Sleep(life, async.UntilBeat(askEvery)) {
			return true
		}
	}
	return async.Sleep(ctx, async.UntilBeat(systemd.Tick))
}

// ask brings a member up to date, if Docker answers.
func (w *watch) ask(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, systemd.AnswerMax)
	defer cancel()
	now, err := w.daemon.Inspect(ctx, m.ID)
	if err != nil || now.State.StartedAt.IsZero() {
		return nil
	}
	if !now.State.Running { // ended() judges it
		if m.phase == unstarted {
			w.update(func() { m.phase = running })
		}
		return nil
	}
	if err := w.checkInside(ctx, now); err != nil {
		return err
	}
	if !now.State.StartedAt.Equal(m.State.StartedAt) {
		if err := w.input.confirmMoved(now); err != nil {
			return err
		}
		if err := redirectUDP(now); err != nil {
			fmt.Fprintf(os.Stderr, "UDP clients of the service %s may get answers from the wrong address: %v\n", now.Labels.Service, err)
		}
	}
	p := m.purpose
	if p.Passed = p.Passed || now.State.Health.Status == "healthy"; !p.Awaited && !p.Declared && !p.ImageChecks && !p.Passed {
		p.Listens = w.listens(now, p)
	}
	ill := now.failsHealthcheck() && !w.isExcused(now) && !w.daemon.WasSignalled(ctx, now, time.Now().Add(-now.Grace())) // it may be stopping for a restart
	w.update(func() {
		if now.State.Health.Status == "healthy" {
			m.passedAt = now.State.StartedAt
		}
		if m.Container, m.phase, m.purpose = now, running, p; !ill {
			m.illSince = time.Time{}
		} else if m.illSince.IsZero() {
			m.illSince = time.Now()
		}
	})
	return nil
}

// listens stays true once it has been, because a server closes its port before it ends.
func (w *watch) listens(c Container, p project.Purpose) bool {
	exposed := w.input.Services[c.Labels.Service].image.Config.ExposedPorts
	if !p.Needed && !p.OnHost && len(exposed) == 0 {
		return false
	}
	pids := w.cgroup("docker-" + c.ID + ".scope").Members()
	return p.Listens || slices.ContainsFunc(openPorts(pids), func(l procinfo.Listener) bool {
		_, known := exposed[fmt.Sprint(l.Port(), "/", l.Protocol)]
		return p.ServesOn(project.Socket{Port: l.Port(), UDP: l.Protocol == "udp", Exposed: known})
	})
}

// checkInside stops a container that Docker has started outside the slice.
func (w *watch) checkInside(ctx context.Context, c Container) error {
	if !c.State.Running || w.runs(c) || !w.isForeign(c.State.Pid) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), systemd.WorkMax)
	defer cancel()
	_ = w.daemon.Stop(ctx, c, 0)
	return errOutside(c)
}

// ended handles a container that has no process. It returns when the container has finished, or has been started again.
func (w *watch) ended(ctx context.Context, m *member) error {
	service := m.Labels.Service
	now, e, err := w.ending(ctx, m)
	if err != nil || w.runs(now) {
		return err
	}
	if w.update(func() { m.Container, m.illSince = now, time.Time{} }); e.Failure() == nil {
		w.update(func() { m.phase = finished })
		return nil
	}
	if e.Signalled {
		if w.update(func() { m.phase, m.failure = down, e.Failure() }); w.comesBack(ctx, now, comebackMax) {
			return nil
		}
	}
	w.noteStops(ctx, m)
	var next project.Remedy
	var pause time.Duration
	w.update(func() { next, pause = w.members.fail(m, e, time.Now()) })
	if e.IsOwn() && next != project.RestartAlone {
		_ = w.publish() // without it, the node does not learn that a pause may have ended the container
	}
	switch next {
	case project.RestartApp:
		return fmt.Errorf("the service %s %w", service, e.Failure())
	case project.GiveUp:
		return fmt.Errorf("the service %s %w: it %w", service, errLoop, e.Failure())
	}
	fmt.Fprintf(os.Stderr, "the service %s restarts alone, because it %v\n", service, e.Failure())
	if w.comesBack(ctx, now, pause) || ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, createMax)
	defer cancel()
	if err := w.daemon.change(ctx, "POST", "/containers/"+m.ID+"/start", ""); err != nil {
		return fmt.Errorf("the service %s %w, and can't start again: %w", service, e.Failure(), err)
	}
	return nil
}

// noteStops finds the services that somebody is stopping. They may refuse the failed one while they still run.
func (w *watch) noteStops(ctx context.Context, failed *member) {
	ctx, cancel := context.WithTimeout(ctx, endMax)
	defer cancel()
	for _, other := range w.members.all {
		var c Container
		if w.locked(func() { c = other.Container }); other != failed {
			since := time.Now().Add(-c.Grace() - comebackMax)
			stopping := !w.input.dependsOn(c.Labels.Service, failed.Labels.Service) && w.daemon.WasSignalled(ctx, c, since)
			w.locked(func() { other.stopping = stopping })
		}
	}
}

// ending asks Docker how a container has ended.
func (w *watch) ending(ctx context.Context, m *member) (Container, project.ContainerEnd, error) {
	ctx, cancel := context.WithTimeout(ctx, endMax)
	defer cancel()
	now, err := w.daemon.Inspect(ctx, m.ID)
	for err == nil && now.State.Running && !w.runs(now) && async.Sleep(ctx, systemd.Tick/5) {
		if err := w.checkInside(ctx, now); err != nil {
			return now, project.ContainerEnd{}, err
		}
		now, err = w.daemon.Inspect(ctx, m.ID)
	}
	if err != nil {
		return now, project.ContainerEnd{}, fmt.Errorf("the service %s has ended, and %w", m.Labels.Service, err)
	}
	if run := w.daemon.run(ctx); run != w.daemonRun && run != "" && w.daemonRun != "" && !now.State.Running { // it has forgotten who stopped the container
		return now, project.ContainerEnd{}, fmt.Errorf("the service %s has ended, and Docker has restarted", m.Labels.Service)
	}
	ran := max(now.State.FinishedAt.Sub(now.State.StartedAt), 0)
	return now, project.ContainerEnd{
		OutOfMemory: now.State.OOMKilled,
		Signalled:   !now.State.OOMKilled && w.daemon.WasSignalled(ctx, now, now.State.StartedAt),
		Exited:      now.State.Status == "exited",
		Code:        now.State.ExitCode,
		Ran:         ran,
		MayFinish:   m.purpose.MayFinish(ran),
		AfterThaw:   w.hasJustThawed(now) && m.purpose.RerunsAfterThaw(w.input.restartRule(m.Labels.Service)),
		AddedInit:   w.input.AddsInit(m.Labels.Service),
	}, nil
}

// comesBack waits for the limit, unless somebody else starts the container or removes it.
func (w *watch) comesBack(ctx context.Context, c Container, limit time.Duration) bool {
	for begin := time.Now(); time.Since(begin) < limit && async.Sleep(ctx, min(systemd.Tick, limit)); {
		if w.runs(c) {
			return true
		}
	}
	ctx, cancel := context.WithTimeout(ctx, endMax)
	defer cancel()
	now, err := w.daemon.Inspect(ctx, c.ID) // a run may be shorter than a tick
	return err == nil && !now.State.StartedAt.Equal(c.State.StartedAt) || errors.Is(err, ErrNotFound)
}
