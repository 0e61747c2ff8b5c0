package osproc

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/kit/wait"
)

// prepared is a rig whose start was prepared.
type prepared struct {
	*rig
	helper int
	logins atomic.Int32
	giveUp func() // ends the preparation, and waits for Prepare
}

func prepare(t *testing.T) *prepared {
	p := &prepared{rig: shell("echo $$")}
	p.Pool, p.Files = NewPool(2, "", noCgroup), t.TempDir()
	t.Cleanup(p.Pool.Close)
	p.NATS = func(context.Context, run.Start, string) (NATS, error) { p.logins.Add(1); return NATS{}, nil }
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil && p.logins.Load() == 0; time.Sleep(time.Millisecond) { // at first the pool is empty
			p.Prepare(ctx, run.Start{App: "a"})
		}
	}()
	p.giveUp = func() { cancel(); <-done }
	t.Cleanup(p.giveUp)
	wait.For(t, "the login is written", func() bool { return p.logins.Load() == 1 })
	p.helper = p.groups.all[0].PGID
	return p
}

func (p *prepared) wantNothingLeft(t *testing.T) {
	t.Helper()
	files, _ := os.ReadDir(p.Files)
	if _, err := samehost.Find(p.helper); err == nil || len(files) > 0 || !p.groups.empty() {
		t.Errorf("something is left: process %v, files %v, groups %v", err == nil, files, !p.groups.empty())
	}
}

func TestStartUsesWhatWasPrepared(t *testing.T) {
	p := prepare(t)
	if e := p.run(t).Result(); !e.Normal || p.text() != fmt.Sprintln(p.helper) || p.logins.Load() != 1 || len(p.groups.all) != 1 {
		t.Errorf("%+v: process %q, prepared %d; %d logins, groups %v", e, p.text(), p.helper, p.logins.Load(), p.groups.all)
	}
	p.wantNothingLeft(t)
}

func TestPreparationWithoutAStartRunsNothing(t *testing.T) {
	p := prepare(t)
	p.giveUp()
	wait.For(t, "the login is removed", func() bool { // Prepare does not wait for a write that is under way
		files, err := os.ReadDir(p.Files)
		return err == nil && len(files) == 0
	})
	p.wantNothingLeft(t)
	if e := p.run(t).Result(); !e.Normal || len(p.output.all()) != 1 {
		t.Errorf("the next start: %+v, output %q", e, p.text())
	}
}

func TestStartWorksIfThePreparedHelperIsDeadOrStopped(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP} {
		t.Run(signal.String(), func(t *testing.T) {
			p := prepare(t)
			if err := syscall.Kill(p.helper, signal); err != nil {
				t.Fatal(err)
			}
			if e := p.run(t).Result(); !e.Normal || p.text() == "" {
				t.Errorf("%+v, output %q", e, p.text())
			}
			p.wantNothingLeft(t)
		})
	}
}
