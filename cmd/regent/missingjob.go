package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

// reportMissingJob tries briefly to tell the history and the status that a job of cron lacks its program, because nobody may read cron's mail.
// It makes no claim: that would make the machines that have the program skip the job.
func (f *runFlags) reportMissingJob(ctx context.Context, name string, cause error) {
	if !f.job.Skip {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	f.quiet = true
	c, err := f.dial(ctx, forFullAccess)
	if err != nil {
		return
	}
	defer c.close()
	self, _ := campaign.NewConfig(name, policy.ExternalTTL) // the flags are checked
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { // a write that the login may not make uses up all the time
		job := f.job
		job.WindowIsDefault, job.Waited = !f.command.Flags().Changed("window"), time.Since(began)
		missing := candidate.Missing{Name: self.Name, Node: self.Self, At: policy.TimeOf(began), Text: cause.Error()}
		if err := c.Store().ReportMissing(ctx, job, missing); errors.Is(err, kv.ErrNoBucket) {
			cancel() // there is no history either
		} else if err != nil {
			warnf(f.command, "regent status may not show this failure: %v", err)
		}
	})
	event := audit.Event{
		Time: time.Now(), Type: audit.AppStartFailed, App: self.Name, Node: self.Self, Detail: cause.Error(), Singleton: true,
		By: self.Self, Process: self.Process, N: 1, Clock: self.Clock,
	}
	remote.Await(ctx, func() bool {
		attempt, cancel := context.WithTimeout(ctx, time.Second) // an election can swallow a request
		defer cancel()
		_, err := c.History().Append(attempt, event)
		return !unavailable(err)
	})
}
