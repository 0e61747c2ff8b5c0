//go:build !linux

package peer

import (
	"context"
	"errors"

	"github.com/regent/regent/manager/internal/app/late"
	"github.com/regent/regent/policy/applying/program"
)

// Main does nothing on this system.
func Main() {}

// Place says where the node of this program runs.
func Place() program.Place { return program.OffLinux }

func (Program) runInChild(context.Context, *late.Rule) error { return errors.ErrUnsupported }
