// Package guard makes sure that the apps end if their node is killed or hangs, and writes the proof of the node's death.
// manager/local/samehost/node_killed_linux.go says how.
package guard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/internal/node/datadir"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Settings are what a Guard needs.
type Settings struct {
	Self         node.Name
	ID           policy.Nonce // of this run of the node
	Lease        policy.Lease
	Cluster, Dir string
	Login        json.RawMessage // how the warden connects to the cluster
	Watchdog     string
	Log          *slog.Logger

	Shared                bool // neither a warden nor a kernel timer
	NoTimer               bool // the program has chosen to outlive its lease
	NoWarden, NeedsWarden bool
	WardenFails           func(bool) // is told whether the wardens keep ending
}

// WardenError says that the node can't have the warden that its settings demand.
type WardenError struct{ error }

func (e WardenError) Unwrap() error { return e.error }

// Guard has the warden and the kernel timer of a node.
type Guard struct {
	samehost.Prover

	ID     policy.Nonce
	Lease  policy.Lease
	Groups *samehost.Groups
	Warden *warden.Client     // nil: no warden
	timer  *leaseclock.Signal // nil: no kernel timer
}

// Start creates the groups file and the kernel timer, and starts the warden.
func Start(s Settings) (*Guard, error) {
	hasTimer := !s.Shared && !s.NoTimer
	if err := firstprocess.Check(); err != nil && hasTimer {
		return nil, err
	}
	groups, err := samehost.CreateGroups(filepath.Join(s.Dir, datadir.GroupsDir), s.ID)
	if err != nil {
		return nil, err
	}
	g := &Guard{Prover: samehost.Prover{Patience: s.Lease.Renew, Log: s.Log}, ID: s.ID, Lease: s.Lease, Groups: groups}
	var cleanupsOf string
	if s.Lease.Cleanup > 0 {
		cleanupsOf = groups.Path()
		if err = groups.EnableCleanups(); err == nil {
			err = disk.SyncDir(s.Dir)
		}
		if err != nil {
			g.Close()
			return nil, fmt.Errorf("create the directory for cleanups: %w", err)
		}
	}
	if hasTimer {
		if g.timer, err = leaseclock.NewKill(); err != nil {
			s.Log.Info("there is no kernel timer on this system: nothing kills a node that hangs", "cause", err)
		}
	}
	if s.Shared || s.NoWarden {
		return g, nil
	}
	g.Warden, err = warden.Start(warden.Options{
		Node:   warden.Node{NodeRun: proof.NodeRun{Node: s.Self, Process: s.ID, TTL: s.Lease.TTL}, Cluster: s.Cluster, Credentials: s.Login, CleanupsOf: cleanupsOf, Watchdog: s.Watchdog},
		Groups: groups, Renew: s.Lease.Renew, Late: s.Lease.Late, Log: s.Log,
		Required: s.NeedsWarden || s.Watchdog != "", Fails: s.WardenFails,
	})
	if err != nil {
		g.Close()
		return nil, WardenError{err}
	}
	return g, nil
}

// Prove reports whether a node of this host is gone, with its apps and its mounts.
func (g *Guard) Prove(rec policy.SessionRecord) bool {
	return g.Prover.Prove(rec) && !mount.Pending(rec.Process)
}

// Arm tells the kernel and the warden when to kill this process if it hangs.
func (g *Guard) Arm(at machine.Instant) {
	if err := g.timer.Arm(time.Duration(at)); err != nil {
		g.Log.Warn("can't set the kernel timer that kills this process if it hangs", "err", err)
	}
	g.Warden.Arm(time.Duration(at))
}

// Close ends the warden. All apps must have ended.
func (g *Guard) Close() {
	g.timer.Close()
	g.Warden.Close()
	samehost.RemoveCgroups(g.ID)
	_ = g.Groups.Close()
}

// Recorder returns where commands must record their process groups.
func (g *Guard) Recorder() osproc.Groups {
	if g.Warden != nil {
		return g.Warden
	}
	return g.Groups
}

// ClockID identifies the clock of this host. If the OS does not say which processes share a clock, each
// process gets its own ID.
func ClockID(process policy.Nonce) string { return cmp.Or(samehost.ClockID(), string(process)) }
