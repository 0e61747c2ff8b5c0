package manager

// This file says what a boot checks and does, and how "regent apply" tries that with another file while the node runs.

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/internal/fence/watchdog"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying"
)

// checkBoot is the check of a node's options and files, for New and for tryBoot. It completes the options.
func checkBoot(o *Options) (plan, error) {
	if err := o.complete(); err != nil {
		return plan{}, fmt.Errorf("%w: %w", ErrOptions, err)
	}
	p, err := newPlan(o)
	if err != nil {
		return p, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return p, unstable.CheckSpecs(o.Config.Specs)
}

// bootStep is one step of a boot. If a key of the files can make it fail or wait, it needs a trial, which leaves nothing behind.
type bootStep struct {
	do  func(context.Context) error
	try func(context.Context, *nextBoot)
}

// nextBoot is a boot that is only tried.
type nextBoot struct {
	applying.Trial
	opts Options
	plan plan
}

func (n *Node) bootSteps() []bootStep {
	return []bootStep{
		{do: n.checkFirstBoot},
		{do: n.openDisk, try: n.tryApps},
		{do: n.openHTTP},
		{do: n.openCredentials},
		{do: n.openServer, try: n.tryServer},
		{do: n.openConnection, try: n.tryConnection},
		{do: n.openGuard, try: n.tryGuard},
		{do: n.openProcesses},
		{do: n.openBus},
		{do: n.openVoters},
		{do: n.openService},
	}
}

// tryBoot finds out whether this node could boot with c and its present flags. The error is that of checkBoot.
func (n *Node) tryBoot(ctx context.Context, c *Config) (_ applying.Trial, err error) {
	b := &nextBoot{opts: n.given}
	b.opts.Config = c
	if b.plan, err = checkBoot(&b.opts); err != nil {
		return b.Trial, err
	}
	if b.plan.external != n.plan.external {
		b.Refuse("the key nats would move the node between the voters and an external NATS. %s", link.HintOtherStore)
		return b.Trial, nil
	}
	for _, step := range n.bootSteps() {
		if step.try != nil {
			step.try(ctx, b)
		}
	}
	used := n.agent.Config()
	applying.CheckSync(&b.Trial, n.Name(), used.Sync, c.Sync, n.agent.Status().Nodes) // the state machine waits for them after the last step
	applying.CheckMember(&b.Trial, n.Name(), n.roster.Seated(), n.opts.Config, c)
	return b.Trial, nil
}

func (n *Node) tryApps(_ context.Context, b *nextBoot) {
	if err := b.opts.definitions().Refusal(); err != nil {
		b.Refuse("%v", err)
	}
}

func (n *Node) tryServer(ctx context.Context, b *nextBoot) {
	if b.plan.external {
		return
	}
	next := n.newRoster(n.dir.Path, n.cookies.Authority)
	next.Config, next.Addresses, next.Log = b.opts.Config, b.plan.addresses, slog.New(slog.DiscardHandler)
	next.Try(ctx, n.roster, &b.Trial)
}

func (n *Node) tryConnection(ctx context.Context, b *nextBoot) {
	if key := b.opts.Config.NATS; key.Server != "" && key != n.opts.Config.NATS && b.opts.NATSFor == nil { // Options.NATS may hide the key
		a, err := accessOf(key)
		if err == nil {
			_, err = a.Checked()
		}
		if err != nil {
			b.Refuse("%v", err)
			return
		}
	}
	if !b.plan.external || sameAccess(b.opts.NATS, n.opts.NATS) {
		return
	}
	store, err := n.bucket()
	if err != nil {
		b.Refuse("the key nats can't be tried yet: %v", err)
		return
	}
	n.conn.Try(ctx, b.opts.NATS.WithCookie(n.cookies.Authority, cred.Cluster), store.Identity(), &b.Trial)
}

// sameAccess ignores the order of the servers.
func sameAccess(a, b Access) bool {
	a.InProcess, b.InProcess = nil, nil // no file sets it
	return a.At(slices.Sorted(slices.Values(a.URLs()))...) == b.At(slices.Sorted(slices.Values(b.URLs()))...)
}

func (n *Node) tryGuard(_ context.Context, b *nextBoot) {
	if path := b.opts.Config.Watchdog; path != "" {
		if err := watchdog.Try(path, n.opts.Config.Watchdog); err != nil {
			b.Refuse("watchdog %s: %v", path, err)
		}
	}
}
