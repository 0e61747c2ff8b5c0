package manager

import (
	"context"

	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// SHIM
var (
	ReadConfigFile = unstable.ReadConfigFile
	CheckSpecs     = unstable.CheckSpecs
	RefusedApps    = unstable.RefusedApps
	ExamineApp     = unstable.ExamineApp
	ErrCookieKey   = unstable.ErrCookieKey
)

// SHIM
const DefaultCluster = unstable.DefaultCluster

// SHIM
func (n *Node) View() *machine.Status { return n.Unstable().View() }

// SHIM
func (n *Node) Reload(ctx context.Context, c *Config) ([]config.Change, error) {
	return n.Unstable().Reload(ctx, c)
}
