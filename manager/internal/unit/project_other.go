//go:build !linux

package unit

import "context"

func (Project) Check(bool) error { return errNoSystemd }

func (Project) MayRun() bool { return false }

func (Project) Keep(context.Context, Keeper) {}

func (Project) Interruption() string { return "" }
