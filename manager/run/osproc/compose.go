package osproc

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/regent/regent/manager/internal/compose"
	"github.com/regent/regent/manager/internal/unit"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
)

// composeEnv returns the environment of compose. The containers get all its variables REGENT_*, so it has none of the node's.
func (c Command) composeEnv(s run.Start, login NATS) []string {
	return c.environment(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REGENT_") }), s, login).list()
}

// project returns the Compose project outside of an instance. Its file may require the variables of one, so they get placeholders.
func (c Command) project() unit.Project {
	const none = "none"
	app, _, _ := strings.Cut(c.Unit, ".")
	s := run.Start{App: policy.App(app), Node: none, Cluster: none, Session: none, StartType: policy.StartNormal}
	return unit.NewProject(c.Unit, c.Compose, c.composeEnv(s, NATS{none, none, compose.NoFile, compose.NoFile, compose.NoFile, compose.NoFile}))
}

// Keep is UnitKeeper.Keep for a unit or a Compose project.
func (c Command) Keep(ctx context.Context, k UnitKeeper) {
	if c.Compose != "" {
		c.project().Keep(ctx, k)
	} else {
		k.Keep(ctx)
	}
}

// MayRun is UnitMayRun for a unit or a Compose project.
func (c Command) MayRun() bool {
	if c.Compose != "" {
		return c.project().MayRun()
	}
	return UnitMayRun(c.Unit)
}

// interruption returns what tells why the started unit or project is down.
func (c Command) interruption() func() string {
	if c.Compose != "" {
		return c.project().Interruption
	}
	return func() string { return unit.Interruption(c.Unit) }
}
