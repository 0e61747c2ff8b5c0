package main

import (
	"context"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager"
)

func processes(s *proc.System, p *proc.Self) {
	type body = func(context.Context, *proc.Self) error
	is[func(body) (proc.PID, error)](s.Go)
	is[func(context.Context, manager.NodeName, string, any) (proc.PID, error)](s.Spawn)
	is[func(context.Context, manager.NodeName, string, any, ...proc.SpawnOption) (proc.PID, error)](p.Spawn)
	is[proc.SpawnOption](proc.Linked(), proc.Monitored(new(proc.Ref)))
	is[func(context.Context, *proc.Self, proc.Payload) (any, error)](proc.Func(nil))
	is[func(func(context.Context, *proc.Self, int) (string, error)) proc.Func](proc.Function[int, string])
	is[func(body) proc.Func](proc.Server)
	is[func(context.Context) (*proc.System, func(context.Context))](s.Scope)
	is[func() proc.PID](p.PID)

	is[func(context.Context, proc.PID)](p.Link)
	is[func(proc.PID)](p.Unlink)
	is[func(context.Context, proc.PID, proc.Reason) error](s.Exit, p.Exit)
	is[func(bool)](p.TrapExit)
	is[func(context.Context, proc.Dest) proc.Ref](p.Monitor)
	is[func(proc.Ref)](p.Demonitor)

	is[func(string) error](p.Register, p.Join)
	is[func(string) (proc.PID, bool)](s.Whereis)
	is[func(context.Context, string) (uint64, error)](p.RegisterGlobal)
	is[func(context.Context, string) (proc.PID, error)](s.WhereisGlobal)
	is[func(string) bool](p.Leave)
	is[func(string) []proc.PID](s.Members, s.LocalMembers, p.MonitorGroup)
	use(proc.Holder{PID: p.PID(), Epoch: uint64(1)})

	is[func() manager.NodeName](s.Node)
	is[proc.NodeType](proc.Visible, proc.Hidden, proc.Connected, proc.Known, proc.This)
	is[func(proc.NodeType) []manager.NodeName](s.Nodes)
	is[func(proc.NodeType, bool)](p.MonitorNodes)
	is[func(context.Context, manager.NodeName) error](s.Connect)
	is[func(manager.NodeName) bool](s.Disconnect)
	is[func(...manager.NodeName) error](s.Allow)
	is[func() ([]manager.NodeName, bool)](s.Allowed)
	is[func(time.Duration)](s.SetTickTime)
}

type transport interface {
	Send(manager.NodeName, []byte) error
	Absent(context.Context, manager.NodeName) bool
	MaxFrame() int
}

func messages(s *proc.System, p *proc.Self, t transport, r *proc.Request, m proc.Msg) {
	is[func(context.Context, proc.Dest, any) error](s.Send, p.Send)
	is[proc.Dest](proc.PID{}, proc.Name{Name: "a", Node: s.Node()}, proc.Global("a"))
	is[func(context.Context) (proc.Message, error)](p.Receive)
	is[func(context.Context, func(proc.Message) bool) (proc.Message, error)](p.ReceiveIf)
	is[func(context.Context, proc.Caller, proc.Dest, any) (int, error)](proc.Call[int])
	is[func(context.Context, proc.Caller, manager.NodeName, string, any) (int, error)](proc.Apply[int])
	is[proc.Caller](s, p)
	is[func(any)](r.Reply)
	is[func(proc.Payload) (int, error)](proc.As[int])
	is[proc.Payload](r.Payload, m.Payload)
	is[proc.PID](r.From, m.From)
	is[[]byte](proc.Raw{})

	is[proc.Message](
		m, r,
		proc.Down{Ref: proc.Ref(1), Target: m.From, Reason: proc.NoConnection},
		proc.ExitSignal{From: m.From, Reason: proc.NoConnection},
		proc.Joined{Group: "a", Members: []proc.PID{}},
		proc.Left{Group: "a", Members: []proc.PID{}},
		proc.NodeUp{Node: s.Node(), Type: proc.Visible},
		proc.NodeDown{Node: s.Node(), Type: proc.Visible},
	)
	is[error](proc.ErrNoConnection, proc.ErrTooLarge, proc.ErrMailboxFull)
	is[int](proc.Mailbox{}.Messages, proc.Mailbox{}.Bytes)
	is[proc.Transport](t)
	is[[]proc.Codec](proc.Options{}.Codecs)
}
