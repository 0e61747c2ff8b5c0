//go:build !linux

package floatingip

import (
	"context"
	"errors"
	"log/slog"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// Check refuses every address on this system.
func Check(config.FloatingIP) error { return errors.New("floating_ip works only on Linux") }

// Watch reports that nothing can be known on this system.
func Watch(ctx context.Context, configs <-chan *config.Config, report func(policy.App, Finding), _ *slog.Logger) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-configs:
			for _, app := range c.Apps {
				if len(app.FloatingIPs) > 0 {
					report(app.Name, Finding{})
				}
			}
		}
	}
}

// RemoveLeftovers does nothing on this system.
func RemoveLeftovers() {}

func (*Holder) take(_ *run.Instance, ip config.FloatingIP) (hold func(), _ error) {
	return nil, Check(ip)
}
