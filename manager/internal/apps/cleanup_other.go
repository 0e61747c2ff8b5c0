//go:build !linux

package apps

import (
	"errors"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
)

func canCleanUp(config.App) error {
	return errors.New("cleanup works only on Linux. Remove the key from the configuration of this node")
}

func newCleanup(*config.Config, config.App, run.Cleanup, string, bool, func(string)) (run.Cleanup, string) {
	return nil, ""
}
