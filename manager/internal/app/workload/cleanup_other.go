//go:build !linux

package workload

import (
	"errors"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
)

func canCleanUp(Definition) error {
	return errors.New("cleanup works only on Linux. Remove the key from the configuration of this node")
}

func newCleanup(Definition, run.Cleanup, string, func(string), osproc.Excerpts) (run.Cleanup, string) {
	return nil, ""
}
