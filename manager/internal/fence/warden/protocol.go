// Package warden (not for users) has the second process of a node. When the node dies or hangs, the warden kills the
// node and its apps (see samehost/node_killed_linux.go) and writes a proof of death to the store.
// Then another node can take over before the lease ends.
//
// The warden is a child of the node and runs the same program. The node sends it JSON through a
// socket: first a [Node], then an update whenever something changes. The warden answers each update
// with an empty line.
//
// Only Linux has wardens.
package warden

import (
	"context"
	"encoding/json"
	"log/slog"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
)

// Node tells a warden which run of which node it watches.
type Node struct {
	proof.NodeRun

	CleanupsOf  string // the groups file, if an app has a cleanup
	Cluster     string
	Credentials json.RawMessage // how to connect to the cluster, in the Certifier's format; secret
	Cgroup      cgroup.Dir      // holds the cgroups of all apps; the Client sets it
	Watchdog    string          // path of the device; empty: none. Needs Options.Required
}

// update has the changes since the previous update. A warden's first update has all living groups.
type update struct {
	Added, Gone []samehost.Group
	Credentials json.RawMessage `json:",omitempty"` // replaces Node.Credentials
	Bye         bool            // no app runs and none will start: the warden may end

	// Every update has all pauses, each with the samehost.Boottime at which the warden thaws the cgroup.
	Paused map[cgroup.Dir]time.Duration `json:",omitempty"`
	told   []chan struct{}              // closed when the warden has answered

	// Every update has both deadlines. They are times of samehost.Boottime, and 0 means never.
	KillNodeAt   time.Duration // the warden kills the node
	KillWardenAt time.Duration // the kernel kills the warden, in case it hangs too
}

// Certifier writes a warden's proof of death to the store.
type Certifier interface {
	// Prepare says that Certify may be called soon. It may run at the same time as the other methods.
	Prepare()
	// Certify records that the node and all its apps are gone. It retries until ctx ends.
	Certify(ctx context.Context) error
	// Renew replaces Node.Credentials. It is not called after Certify.
	Renew(credentials json.RawMessage) error
}

// Connect makes a Certifier. It returns at once and connects in the background, so that the
// connection is ready when the warden needs it.
type Connect func(Node, *slog.Logger) (Certifier, error)

type shortageKey struct{}

// ShortageIn tells Certifier.Certify why the node has missed its deadline. It is empty if the node has died by itself.
func ShortageIn(ctx context.Context) policy.Shortage {
	s, _ := ctx.Value(shortageKey{}).(policy.Shortage)
	return s
}
