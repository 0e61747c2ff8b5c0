package main

import (
	"context"
	"time"

	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// reportMissingJob tries briefly to tell the history that a job of cron lacks its program, because nobody may read cron's mail.
// It makes no claim: that would make the machines that have the program skip the job.
func (f *runFlags) reportMissingJob(ctx context.Context, name string, cause error) {
	if !f.job.Skip {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	f.quiet = true
	c, err := f.dial(ctx, forFullAccess)
	if err != nil {
		return
	}
	defer c.close()
	self, _ := campaign.NewConfig(name, policy.ExternalTTL) // the flags are checked
	_, _ = c.remote().History().Append(ctx, audit.Event{
		Time: time.Now(), Type: audit.AppStartFailed, App: self.Name, Node: self.Self, Detail: cause.Error(), Singleton: true,
		By: self.Self, Process: self.Process, N: 1, Clock: self.Clock,
	})
}
