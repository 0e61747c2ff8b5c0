//go:build !linux

package unit

import (
	"context"
	"os"
	"time"

	"github.com/regent/regent/manager/internal/resource/etc"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/resource/service"
	"github.com/regent/regent/policy/trouble"
)

func Check(string, service.Kind, time.Duration) error { return systemd.CheckMachine() }

func (Keeper) Keep(context.Context) {}

func (StandIn) Run([]string, func(int, string), func(policy.Presence), func(string)) {}

func AllowRestart(*os.Process) {}

func MountWarning(context.Context, string, time.Duration) (trouble.Trouble, error) {
	return trouble.Trouble{}, systemd.CheckMachine()
}

func Stopping(context.Context, string) string { return "" }

func Kept() []string { return nil }

func Release(context.Context, string) error { return systemd.CheckMachine() }

func KeepBlocked(string) (string, bool, error) { return "", false, systemd.CheckMachine() }

func Disable(context.Context, string) ([]string, error) { return nil, systemd.CheckMachine() }

func WasJob(string) bool { return false }

func HaltBound(string) {}

func UnsealIfAtRest(string) {}

func Interruption(string) string { return "" }

func IsOneshot(string, time.Duration) bool { return false }

func StartTime(context.Context, string) (time.Duration, bool) { return 0, false }

func HasLostItsWork(string) bool { return false }

func MayRun(string) bool { return false }

func Describe(string) (etc.Service, bool) { return etc.Service{}, false }

func ReadOutline(string) (Outline, bool) { return Outline{}, false }

func Program(string) string { return "" }

func Launch(context.Context, string) (appdata.Launch, error) {
	return appdata.Launch{}, systemd.CheckMachine()
}

// Running finds nothing.
func Running(string) ([]int, time.Time) { return nil, time.Time{} }

func StillStarting(Needs) string { return "" }
