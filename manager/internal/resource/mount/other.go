//go:build !linux

package mount

import (
	"context"
	"errors"
	"log/slog"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/drbd"
	"github.com/regent/regent/policy/trouble"
)

// Main does nothing on this system.
func Main() {}

// Refusal says that this system can't hold disks.
func Refusal() error {
	return errors.New("mount works only on Linux. Remove the key from the configuration of this node")
}

// Check returns the Refusal.
func Check(config.Mount, Needs) error { return Refusal() }

// Take returns the Refusal.
func (Disks) Take(*run.Instance, run.Start) (func() error, error) { return nil, Refusal() }

// Retry has nothing to do on this system.
func (Disks) Retry() error { return nil }

// Leftover finds nothing on this system.
func (Disks) Leftover() error { return nil }

// Pending finds nothing on this system.
func Pending(policy.Nonce) bool { return false }

// FinishRun has nothing to do on this system.
func FinishRun(context.Context, policy.Nonce, *slog.Logger) error { return nil }

// FinishEarlierRuns has nothing to do on this system.
func FinishEarlierRuns(string, *slog.Logger) {}

// Holds finds nothing on this system.
func Holds(string) bool { return false }

// LacksMMP finds nothing on this system.
func LacksMMP(config.Mount) bool { return false }

// UUID finds nothing on this system.
func UUID(config.Mount) string { return "" }

// DRBDDevices finds nothing on this system.
func DRBDDevices() drbd.Devices { return nil }

// LiesOn finds nothing on this system.
func LiesOn(config.Mount, drbd.Device) bool { return false }

// Lookout finds nothing on this system.
type Lookout struct{}

// Foreign finds nothing on this system.
func (*Lookout) Foreign(map[policy.App][]config.Mount) map[policy.App]trouble.Trouble { return nil }
