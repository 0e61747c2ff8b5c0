//go:build !linux

package compose

import (
	"context"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy"
)

func (App) Check(bool) error { return systemd.CheckMachine() }

func (App) MayRun() bool { return false }

func (App) hasProcesses() bool { return false }

func (App) Keep(context.Context, Keeper) {}

func (StandIn) Run([]string, func(int, string), func(policy.Presence), func(string)) {}

func Interruption(string) string { return "" }

func reportOf(string) string { return "" }

func Kept() []string { return nil }

func Release(context.Context, string) error { return systemd.CheckMachine() }

func KeepBlocked(string) (string, bool, error) { return "", false, systemd.CheckMachine() }
