// Package proc forwards to package bus/proc, for programs that were written before version 0.1.0.
// Each name here means the same as there. This package is meant for users, but only for such programs.
//
// Deprecated: Import github.com/regent/regent/bus/proc.
package proc

import (
	"context"
	"errors"
	"fmt"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/node"
)

// The types of package bus/proc. Life is its RunID.
type (
	Caller         = proc.Caller
	Codec          = proc.Codec
	Dest           = proc.Dest
	Down           = proc.Down
	ExitError      = proc.ExitError
	ExitSignal     = proc.ExitSignal
	Full           = proc.Full
	Func           = proc.Func
	Global         = proc.Global
	Holder         = proc.Holder
	InboxEntry     = proc.InboxEntry
	Joined         = proc.Joined
	Left           = proc.Left
	Mailbox        = proc.Mailbox
	Message        = proc.Message
	Msg            = proc.Msg
	Name           = proc.Name
	Names          = proc.Names
	NodeDown       = proc.NodeDown
	NodeDownReason = proc.NodeDownReason
	NodeType       = proc.NodeType
	NodeUp         = proc.NodeUp
	Options        = proc.Options
	PID            = proc.PID
	Payload        = proc.Payload
	Raw            = proc.Raw
	Reason         = proc.Reason
	Ref            = proc.Ref
	RemoteError    = proc.RemoteError
	Request        = proc.Request
	Self           = proc.Self
	SpawnOption    = proc.SpawnOption
	Stats          = proc.Stats
	System         = proc.System
	Transport      = proc.Transport
	Life           = proc.RunID
)

// The constants of package bus/proc.
const (
	FunctionEcho     = proc.FunctionEcho
	FunctionNode     = proc.FunctionNode
	FunctionNames    = proc.FunctionNames
	FunctionInbox    = proc.FunctionInbox
	InboxName        = proc.InboxName
	CodecJSON        = proc.CodecJSON
	CodecRaw         = proc.CodecRaw
	FullDropNew      = proc.FullDropNew
	FullDropOld      = proc.FullDropOld
	FullExit         = proc.FullExit
	ConnectionClosed = proc.ConnectionClosed
	TickTimeout      = proc.TickTimeout
	Disconnect       = proc.Disconnect
	Visible          = proc.Visible
	Hidden           = proc.Hidden
	Connected        = proc.Connected
	Known            = proc.Known
	This             = proc.This
	Normal           = proc.Normal
	Shutdown         = proc.Shutdown
	Kill             = proc.Kill
	Killed           = proc.Killed
	NoProc           = proc.NoProc
	NoConnection     = proc.NoConnection
	MailboxFull      = proc.MailboxFull
)

// The errors of package bus/proc.
var (
	ErrOptions        = proc.ErrOptions
	ErrNoProc         = proc.ErrNoProc
	ErrNoFunction     = proc.ErrNoFunction
	ErrNoConnection   = proc.ErrNoConnection
	ErrNotAllowed     = proc.ErrNotAllowed
	ErrNewer          = proc.ErrNewer
	ErrTooLarge       = proc.ErrTooLarge
	ErrMailboxFull    = proc.ErrMailboxFull
	ErrPayload        = proc.ErrPayload
	ErrNameTaken      = proc.ErrNameTaken
	ErrNotRegistered  = proc.ErrNotRegistered
	ErrClosed         = proc.ErrClosed
	ErrName           = proc.ErrName
	ErrNoNames        = proc.ErrNoNames
	ErrNoSession      = proc.ErrNoSession
	ErrPID            = proc.ErrPID
	ErrUnknownOutcome = proc.ErrUnknownOutcome
)

// ErrFrame is never returned. No exported function of the first release returned it either.
var ErrFrame = errors.New("unreadable frame")

// ErrLife is wrapped by every error of ParseLife.
var ErrLife = errors.New("invalid life of a node")

// ParseLife checks that s can be a Life.
func ParseLife(s string) (Life, error) {
	if _, err := ParsePID(PID{Node: "any@host", RunID: Life(s), Serial: 1}.String()); err != nil {
		return "", fmt.Errorf("%w %.80q: expected 1 to 64 letters, digits, _ and -", ErrLife, s)
	}
	return Life(s), nil
}

// New forwards to [proc.New].
func New(o Options) (*System, error) { return proc.New(o) }

// ParsePID forwards to [proc.ParsePID].
func ParsePID(s string) (PID, error) { return proc.ParsePID(s) }

// CheckName forwards to [proc.CheckName].
func CheckName(s string) error { return proc.CheckName(s) }

// Linked forwards to [proc.Linked].
func Linked() SpawnOption { return proc.Linked() }

// Monitored forwards to [proc.Monitored].
func Monitored(ref *Ref) SpawnOption { return proc.Monitored(ref) }

// Server forwards to [proc.Server].
func Server(run func(ctx context.Context, self *Self) error) Func { return proc.Server(run) }

// Function forwards to [proc.Function].
func Function[A, R any](f func(ctx context.Context, self *Self, args A) (R, error)) Func {
	return proc.Function(f)
}

// As forwards to [proc.As].
func As[T any](p Payload) (T, error) { return proc.As[T](p) }

// Call forwards to [proc.Call].
func Call[R any](ctx context.Context, by Caller, to Dest, v any) (R, error) {
	return proc.Call[R](ctx, by, to, v)
}

// CallPayload is Call[Payload].
func CallPayload(ctx context.Context, by Caller, to Dest, v any) (Payload, error) {
	return Call[Payload](ctx, by, to, v)
}

// Apply forwards to [proc.Apply].
func Apply[R any](ctx context.Context, by Caller, n node.Name, function string, args any) (R, error) {
	return proc.Apply[R](ctx, by, n, function, args)
}

// ApplyPayload is Apply[Payload].
func ApplyPayload(ctx context.Context, by Caller, n node.Name, function string, args any) (Payload, error) {
	return Apply[Payload](ctx, by, n, function, args)
}
