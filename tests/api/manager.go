package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
)

func nodes(o manager.Options, n *manager.Node, exit manager.Exit, applied manager.Applied) {
	is[func()](manager.Main, manager.Protect)
	is[func(...string) (*manager.Config, error)](manager.LoadConfig)
	is[func(string) (manager.Cookie, error)](manager.LoadCookie, manager.NewCookie)
	is[func(manager.Options) (*manager.Node, error)](manager.New)
	use(manager.Access{})

	is[manager.Options](manager.Options{
		Name: o.Name, Config: o.Config, Cookie: o.Cookie, Apps: o.Apps, Start: o.Start, DataDir: o.DataDir, Grace: o.Grace,
		FollowDeployments: o.FollowDeployments, Functions: o.Functions, Shared: o.Shared, Logger: o.Logger,
	})
	is[string](o.Name, o.DataDir)
	is[*manager.Config](o.Config)
	is[manager.Cookie](o.Cookie)
	is[map[string]func() manager.Application](o.Apps)
	is[[]manager.StartRequest](o.Start, []manager.StartRequest{{App: manager.App("a")}})
	is[time.Duration](o.Grace)
	is[bool](o.FollowDeployments, o.Shared)
	is[map[string]proc.Func](o.Functions)
	is[*slog.Logger](o.Logger)

	is[func(context.Context) manager.Exit](n.Run)
	is[func() <-chan struct{}](n.Connected)
	is[func() *proc.System](n.Processes)
	is[func(context.Context) (manager.ClusterStatus, error)](n.Status)
	is[func(context.Context, manager.App, manager.RestartType) error](n.StartApp, n.Takeover)
	is[func(context.Context, manager.App) error](n.StopApp, n.Load)
	is[func(context.Context, manager.App, bool) error](n.Permit)
	is[func(context.Context, manager.App, manager.Distribution) error](n.LoadDistributed)
	is[func(context.Context, manager.App, manager.RestartType) ([]manager.App, error)](n.EnsureAllStarted)
	is[func() []manager.App](n.WhichApplications)
	is[func(manager.App, string) (json.RawMessage, bool)](n.GetEnv)
	is[func(context.Context, *manager.Config) (manager.Applied, error)](n.ApplyConfig)
	is[func(context.Context, manager.Foreign) error](n.SetCookie)

	is[int](exit.Code, manager.ExitOK, manager.ExitConfig)
	is[string](exit.Reason)
	is[[]manager.NodeName](applied.Nodes)
	is[[]string](applied.Changed)
	use(manager.Distribution{Timeout: time.Second, Nodes: [][]manager.NodeName{{"n@a"}}})
	use(manager.Foreign{Node: manager.NodeName("n@a"), Cookie: o.Cookie, Cluster: o.Name, Server: o.Name})
	is[manager.RestartType](manager.Temporary, manager.Transient, manager.Permanent)
	is(manager.NodeStatus{}.State, manager.NodeSyncing, manager.NodeUp, manager.NodeSuspect, manager.NodeDown, manager.NodeLeft)
	is(manager.AppStatus{}.State, manager.AppStopped, manager.AppWaiting, manager.AppStarting, manager.AppRunning, manager.AppStopping,
		manager.AppFailingOver, manager.AppFailed, manager.AppBackoff, manager.AppFrozen, manager.AppBlocked)

	is[error](manager.ErrCookieWeak, manager.ErrCookieReadable)
	is[error](
		manager.ErrNotLoaded, manager.ErrUndefined, manager.ErrAlreadyStarted, manager.ErrNotStarted, manager.ErrNotRunningDistributed,
		manager.ErrAlreadyRunningLocally, manager.ErrUnfit, manager.ErrLosesData, manager.ErrStartFailed, manager.ErrStopped,
		manager.ErrOvertaken, manager.ErrBadType, manager.ErrMismatch, manager.ErrBlocked, manager.ErrInUse, manager.ErrTooManyApps,
		manager.ErrVoters, manager.ErrClosing, manager.ErrBehind, manager.ErrGivenUp, manager.ErrBadDistribution, manager.ErrNotRunning,
	)
}

// application has each method that an app may have.
type application interface {
	Start(context.Context, manager.Start) error
	Run(context.Context) error
	StartPhase(context.Context, manager.Phase, manager.Start) error
	Included(manager.App) manager.PhaseStarter
	PrepStop(context.Context)
	Stop(context.Context) error
	HandOver(context.Context) ([]byte, error)
}

// promised has the same methods, by the names of package manager.
type promised interface {
	manager.Application
	manager.PhaseStarter
	manager.Includer
	manager.PrepStopper
	manager.Stopper
	manager.Predecessor
}

func apps(a application, p promised, s manager.Start) {
	is[promised](a)
	is[application](p)
	is[func(func(context.Context, manager.Start) error) manager.Application](manager.Func)
	is[func(manager.Start) *manager.Node](manager.NodeOf)
	is[error](manager.ErrFenced, manager.ErrAppStopped)

	is[manager.App](s.App)
	is[manager.NodeName](s.Node, s.From)
	is[string](s.Cluster, string(s.Session))
	is[manager.Epoch](s.Epoch)
	is[uint64](uint64(s.Epoch))
	is[manager.StartType](s.StartType, manager.StartNormal, manager.StartFailover, manager.StartTakeover)
	is[json.RawMessage](s.Args)
	is[[]manager.Phase](s.Phases)
	is[time.Time](s.Due)
	is[[]byte](s.Payload)
	is[*proc.System](s.Processes, s.Owner.Processes())

	is[*manager.NATS](s.NATS)
	is[string](s.NATS.URL, s.NATS.Inbox, s.NATS.Store)
	is[func() (string, error)](s.NATS.Token)
	is[func([]byte) ([]byte, error)](s.NATS.Sign)
	is[func() *tls.Config](s.NATS.TLS)
}
