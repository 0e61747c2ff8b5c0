package osproc

import (
	"context"
	"fmt"
	"math"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
)

// preparation has the parts of a start that don't need the right to run the app. Each part may be missing.
type preparation struct {
	hasLogin    bool // id and login are set
	id          identity
	login       NATS
	removeLogin func() // nil: there are no files
	helper      *child // its group is recorded
}

// Prepare implements run.Preparer. It does nothing unless the pool can spare a helper. That limits the work
// when hundreds of apps are claimed at once. If something fails here, the start tries it again.
func (r *Runner) Prepare(ctx context.Context, s run.Start) {
	handOver := make(chan *preparation)
	if !r.Command.body().allowsShortcuts() || !r.inAdvance.CompareAndSwap(nil, &handOver) {
		return
	}
	defer r.inAdvance.Store(nil)
	defer close(handOver)
	p := &preparation{helper: r.Pool.takeSpare(ctx)}
	if p.helper == nil {
		return
	}
	p.helper.group.App = s.App
	if r.record(ctx, p.helper) != nil || r.prepareLogin(ctx, s, p) != nil || !async.Send(ctx, handOver, p) {
		r.discard(p)
	}
}

// takePreparation waits for the result of Prepare. Without a result it returns an empty preparation.
func (r *Runner) takePreparation(ctx context.Context, s run.Start) *preparation {
	if handOver := r.inAdvance.Load(); handOver != nil && s.Session != "" { // Prepare has recorded the group as distributed
		select {
		case p, ok := <-*handOver:
			if ok {
				return p
			}
		case <-ctx.Done():
		}
	}
	return &preparation{}
}

func (r *Runner) prepareLogin(ctx context.Context, s run.Start, p *preparation) (err error) {
	if p.hasLogin {
		return nil
	}
	if p.id, err = unlessEnded(ctx, r.Command.user().lookup); err != nil {
		return fmt.Errorf("app %q can't start on this node: %w", s.App, err)
	}
	if r.NATS != nil {
		p.login, p.removeLogin, err = r.writeLogin(ctx, s, p.id)
	}
	p.hasLogin = err == nil
	return err
}

// record adds a child's group to Groups, unless that is done already. It gives up when ctx ends.
func (r *Runner) record(ctx context.Context, c *child) error {
	if c.recorded {
		return nil
	}
	group, added := c.group, false
	add := func() error {
		err := r.Groups.Add(group)
		added = err == nil
		return err
	}
	err := samehost.AwaitDiskOrUndo(ctx, math.MaxInt64, add, func() {
		if added {
			r.Groups.Remove(group)
		}
	})
	c.recorded = err == nil
	return err
}

// discard removes the login, and ends the helper if no start has taken it.
func (r *Runner) discard(p *preparation) {
	if c := p.helper; c != nil {
		c.killAndReap()
		closeAll(c.stdout, c.stderr)
		r.Groups.Remove(c.group)
	}
	if p.removeLogin != nil {
		p.removeLogin()
	}
}
