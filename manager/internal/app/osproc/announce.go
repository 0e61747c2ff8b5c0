package osproc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/resource/announce"
)

// Announcer runs the command of the key "announce" for one app, like a check that is a command.
type Announcer struct {
	Runner *Runner // needs only its Command, its Groups, its Pool and its Excerpts
	Every  time.Duration

	busy    chan struct{} // see execChecks.busy. All instances share it, so the command never runs twice here
	present ownership
}

// ownership is what outlasts a restart of the app on the same node.
type ownership struct {
	epoch    policy.Epoch
	schedule announce.Schedule
	began    time.Time // of the first run
	failure  string    // of the last run
}

// Follow runs the command while the instance is ready. Call it before the instance starts, and end() when that has ended.
// Only then may the next call come. report() gets each failure whose text is new.
func (a *Announcer) Follow(i *run.Instance, s run.Start, report func(failure string)) (end func()) {
	if a.busy == nil {
		a.busy = make(chan struct{}, 1)
	}
	o := &a.present
	if o.epoch != s.Epoch || o.began.IsZero() {
		*o = ownership{epoch: s.Epoch, schedule: announce.Schedule{Every: a.Every}}
	}
	o.schedule.Restarted()
	i.ShowAnnounce(o.schedule.State(), o.failure)
	stop := async.Start(i.Ending(), func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			async.Receive(ctx, i.Gone()) // after a crash, nothing else ends it before the cleanup
			cancel()
		}()
		if async.Receive(ctx, i.Started()) {
			a.repeat(ctx, i, s, report)
		}
	})
	return func() {
		stop()
		// The command is being killed. If it is stuck in the kernel, it must not hold the app up.
		_ = samehost.AwaitDisk(time.Second, func() error {
			a.busy <- struct{}{}
			<-a.busy
			return nil
		})
	}
}

func (a *Announcer) repeat(ctx context.Context, i *run.Instance, s run.Start, report func(failure string)) {
	o := &a.present
	if o.began.IsZero() {
		o.began = time.Now()
	}
	for async.Sleep(ctx, o.schedule.Due()-time.Since(o.began)) && i.AwaitThaw(ctx) {
		err := a.runOnce(ctx, i.Awake(), s)
		if err == errCutShort {
			continue
		}
		failure := ""
		if err != nil {
			failure = err.Error()
		}
		if failure != "" && failure != o.failure {
			report(failure)
		}
		o.failure = failure
		o.schedule.Add(err == nil, time.Since(o.began))
		i.ShowAnnounce(o.schedule.State(), failure)
	}
}

var errCutShort = errors.New("the app has ended, or the node has lost its lease")

// runOnce kills the command when one of the contexts ends.
func (a *Announcer) runOnce(instance, awake context.Context, s run.Start) error {
	ctx, cancel := context.WithTimeout(awake, announce.RunMax)
	defer cancel()
	defer context.AfterFunc(instance, cancel)()
	c := a.Runner.Command
	id, err := unlessEnded(ctx, c.user().lookup)
	if err == nil && ctx.Err() == nil {
		secrets := announce.Secrets(c.Command, c.Env)
		commands := &execChecks{
			runner: a.Runner, instance: ctx, start: s, recordAs: "regent@check", kind: policy.ExcerptAnnounce, id: id, busy: a.busy,
			quote: func(c *child) string { return c.lastLine(secrets) },
		}
		err = commands.probe(ctx, c.Command)
	}
	switch {
	case instance.Err() != nil || awake.Err() != nil:
		return errCutShort
	case ctx.Err() != nil:
		return fmt.Errorf("it has not ended within %v", announce.RunMax)
	}
	return err
}

// lastLine prefers standard error. It hides the secrets before it shortens the line, which could cut one in two.
func (c *child) lastLine(secrets *strings.Replacer) string {
	for _, stream := range []*tail{&c.errTail, &c.outTail} {
		stream.mu.Lock()
		clean := tail{end: []byte(secrets.Replace(string(stream.end)))}
		stream.mu.Unlock()
		if lines := clean.lines(lastLinesBytes); len(lines) > 0 {
			return lines[len(lines)-1]
		}
	}
	return ""
}
