//go:build !linux

package dircopy

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Main has nothing to do.
func Main() {}

// Check refuses, because copies need Linux.
func Check() error {
	return fmt.Errorf("%w, and Linux. Remove copy_every, or this node from the app's nodes", ErrNoRsync)
}

// FindDatabase refuses like Check.
func FindDatabase(context.Context, string, appdata.Except) (Database, error) {
	return Database{}, Check()
}

// EstimatePause finds nothing on this system.
func EstimatePause(context.Context, Scope, time.Duration) (int64, time.Duration) { return 0, 0 }

// CoverOf refuses like Check.
func CoverOf(string) (Cover, error) { return Cover{}, Check() }

// Serve refuses like Check.
func Serve(context.Context, io.ReadWriter, []Source, *Camera) error { return Check() }

// Abort refuses like Check.
func Abort(io.ReadWriter, error) error { return Check() }

// Camera takes no instants on this system.
type Camera struct{}

// NewCamera returns a Camera that does nothing.
func NewCamera(CameraSettings) *Camera { return &Camera{} }

func (*Camera) MembersChanged(bool) {}
func (*Camera) Reset()              {}
func (*Camera) Close()              {}

// RemoveOldShadows has nothing to do.
func RemoveOldShadows(string, []string) {}

// Search finds nothing on this system.
type Search struct{ Waited time.Duration }

func (*Search) FindMatches(context.Context, Scope, func(appdata.Match)) {}
func (*Search) FindRewritten(context.Context, Scope) string             { return "" }

// Asides has no directories on this system.
type Asides struct{}

// NewAsides returns an empty list.
func NewAsides(string, string) *Asides { return &Asides{} }

func (*Asides) Hide() (bool, error)                        { return false, nil }
func (*Asides) List(context.Context, bool) []appdata.Aside { return nil }
func (*Asides) Remove(context.Context, string) error       { return ErrNoAside }

// Keeper never has a copy on this system.
type Keeper struct{ OnAside func() }

// Fetched does not occur on this system.
type Fetched struct {
	Database Database
	Verdict  Verdict
	Blur     string
	Bare     []bool
	Changes  bool
	Mirrors  []Mirror
}

// TallyOf refuses like Check.
func TallyOf(context.Context, string) (appdata.Tally, error) { return appdata.Tally{}, Check() }

// NewKeeper returns a Keeper that refuses to fetch.
func NewKeeper(policy.App, string) *Keeper { return &Keeper{} }

func (*Keeper) Fetch(context.Context, io.ReadWriter, Request) (*Fetched, error) { return nil, Check() }
func (*Keeper) Tidy(context.Context) error                                      { return nil }
func (*Keeper) NoteLeftOut(Source) error                                        { return nil }
func (*Keeper) NoteDatabase(Database) error                                     { return nil }
func (*Keeper) NotedDatabase() Database                                         { return Database{} }
func (*Keeper) Recover() error                                                  { return nil }
func (*Keeper) Settle(context.Context) error                                    { return nil }
func (*Keeper) DropSpares(context.Context) error                                { return nil }
func (*Fetched) FindObstacle() error                                            { return Check() }
func (*Fetched) Commit(string, [][]byte) error                                  { return Check() }
