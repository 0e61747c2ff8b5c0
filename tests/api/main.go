// Command api uses each name that the user docs of 0.7.0 show, with the type that it had there. Nobody runs it: it
// stops compiling if such a name goes or changes.
//
// After a release, let it use the names of that release's docs. Otherwise change a line only together with an upgrade
// step in CHANGELOG.md. Of regent's packages, import only the five for users.
package main

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/managertest"
	"github.com/regent/regent/manager/singleton"
)

func main() { use(root, nodes, apps, status, tests, singletons, processes, messages) }

// use takes values of any type.
func use(...any) {}

// is takes values of the type T.
func is[T any](...T) {}

func root(c *regent.Cluster, s regent.Start) {
	is[string](c.Self, c.Cookie, c.Dir)
	is[[]string](c.Peers)
	is[*nats.Conn](c.Conn)
	is[time.Duration](c.Lease, c.Grace)
	is[*slog.Logger](c.Logger)
	is[func(string, func(context.Context, regent.Start) error) error](c.Go)
	is[func(string, string, func(context.Context, regent.Start) error) error](c.Cron)
	is[func(context.Context) error](c.Run)
	is[func(string) string](c.Owner)
	is[func(context.Context) (*nats.Conn, error)](c.NATS)
	is[uint64](s.Epoch)
	is[time.Time](s.Due)
	is[manager.App](s.App)
	is[manager.NodeName](s.Node, s.From)
	is[manager.StartType](s.StartType)
	is[*manager.NATS](s.NATS)
}

func tests(c *managertest.Cluster) {
	is[func(testing.TB, manager.Options) *managertest.Cluster](managertest.Start)
	is[func(testing.TB) *slog.Logger](managertest.Logger)
	is[func(manager.App, manager.NodeName)](c.Await)
	is[func(manager.NodeName)](c.Kill, c.Revive, c.CutOff)
	is[func(manager.NodeName) *manager.Node](c.Node)
}

func singletons(o singleton.Options) {
	is[func(context.Context, *nats.Conn, string, func(context.Context, uint64) error) error](singleton.Run, o.Run)
	is[error](singleton.ErrLost)
	is[string](o.Cluster, o.Domain)
	is[time.Duration](o.Lease)
	is[int](o.Priority)
	is[func(string)](o.OnLate)
	is[*slog.Logger](o.Logger)
}
