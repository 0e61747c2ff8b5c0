package osproc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/policy/announce"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
)

// Announcer runs the command of the key "announce" for one app, like a check that is a command.
type Announcer struct {
	Runner *Runner // needs only its Command, its Groups and its Pool
	Every  time.Duration

	mu       sync.Mutex
	doneIn   policy.Epoch  // the epoch of the last success
	lastBusy chan struct{} // see execChecks.busy. All instances share it, so the command never runs twice here
}

// Follow runs the command while the instance is ready. Call it before the instance starts, and end() when that has ended.
// report() gets each failure whose text is new.
func (a *Announcer) Follow(i *run.Instance, s run.Start, report func(failure string)) (end func()) {
	a.mu.Lock()
	if a.lastBusy == nil {
		a.lastBusy = make(chan struct{}, 1)
	}
	schedule := announce.Schedule{Every: a.Every, Inherited: a.doneIn != 0 && a.doneIn == s.Epoch}
	busy := a.lastBusy
	a.mu.Unlock()

	i.ShowAnnounce(schedule.State(), "")
	stop := async.Start(i.Ending(), func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			async.Receive(ctx, i.Gone())
			cancel()
		}()
		if !async.Receive(ctx, i.Started()) {
			return
		}
		lastFailure := ""
		for began := time.Now(); i.AwaitThaw(ctx); {
			err := a.runOnce(ctx, i.Awake(), s, busy)
			if err == errCutShort {
				continue
			}
			failure := ""
			if err != nil {
				failure = err.Error()
			} else {
				a.noteSuccess(s.Epoch)
			}
			pause := schedule.Add(err == nil, time.Since(began))
			i.ShowAnnounce(schedule.State(), failure)
			if failure != "" && failure != lastFailure {
				report(failure)
			}
			lastFailure = failure
			async.Sleep(ctx, pause)
		}
	})
	return func() {
		stop()
		// The command is being killed. If it is stuck in the kernel, it must not hold the app up.
		_ = samehost.AwaitDisk(time.Second, func() error {
			busy <- struct{}{}
			<-busy
			return nil
		})
	}
}

func (a *Announcer) noteSuccess(epoch policy.Epoch) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.doneIn = epoch
}

var errCutShort = errors.New("the app has ended, or the node has lost its lease")

// runOnce kills the command when one of the contexts ends.
func (a *Announcer) runOnce(instance, awake context.Context, s run.Start, busy chan struct{}) error {
	ctx, cancel := context.WithTimeout(awake, announce.RunMax)
	defer cancel()
	defer context.AfterFunc(instance, cancel)()
	c := a.Runner.Command
	id, err := unlessEnded(ctx, c.User.lookup)
	if err == nil && ctx.Err() == nil {
		secrets := announce.Secrets(c.Args, c.Env)
		commands := &execChecks{
			runner: a.Runner, instance: ctx, start: s, recordAs: "regent@check", id: id, busy: busy,
			quote: func(c *child) string { return c.lastLine(secrets) },
		}
		err = commands.probe(ctx, c.Args)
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
