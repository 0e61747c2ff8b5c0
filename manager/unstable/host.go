package unstable

// This file says which directory and addresses a node uses on this machine.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/resolve"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy/node"
)

// DefaultDataDir returns $XDG_STATE_HOME/regent/NODE.
func DefaultDataDir(n node.Name) (string, error) {
	base := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(base) { // the XDG specification says: ignore relative paths
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("no data directory: %w. Name a directory with --data DIR", err)
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "regent", string(n)), nil
}

// OnAllInterfaces returns addr on all interfaces. It uses IPv6 only if other nodes reach this host by
// IPv6, because systems without IPv6 can't listen on "::".
func OnAllInterfaces(addr string) string { return roster.OnAllInterfaces(addr) }

// ResolveHost returns the address of a host, so that two names of one machine count as one machine.
func ResolveHost(host string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), roster.FirstBootMax)
	defer cancel()
	addrs, err := resolve.Host(ctx, host)
	if err != nil {
		return "", fmt.Errorf("%w. Give the host's address with --host %s=ADDRESS, in REGENT_HOSTS, or under the configuration key hosts", err, host)
	}
	return slices.Min(addrs), nil
}
