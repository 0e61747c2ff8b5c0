//go:build !linux

package peer

import (
	"context"
	"errors"
)

func (p Program) runInChild(context.Context) error { return errors.ErrUnsupported }
