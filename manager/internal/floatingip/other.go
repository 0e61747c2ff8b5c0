//go:build !linux

package floatingip

import (
	"errors"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
)

// Check refuses every address on this system.
func Check(config.FloatingIP) error { return errors.New("floating_ip works only on Linux") }

// RemoveLeftovers does nothing on this system.
func RemoveLeftovers() {}

func (*Holder) take(_ *run.Instance, ip config.FloatingIP) (hold func(), _ error) {
	return nil, Check(ip)
}
