package machine

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Config holds the settings of one machine.
type Config struct {
	Cluster string // its name is part of the digest

	Self    node.Name
	Hidden  bool
	Agent   policy.Nonce // names this process
	Host    policy.Host  // zero: no proofs of death by looking at processes on this host
	PID     int
	Started uint64 // start time of PID, in clock ticks after boot
	UID     int
	Groups  string // file on this host that lists the process groups of the apps

	Lease  policy.Lease
	Apps   []AppConfig // sorted by name
	Sync   Sync
	Digest string // hash of what all nodes must agree on

	// Specification is what this node's files say, for the cell config. nil: there is no such cell,
	// and nodes compare only Digest.
	Specification *policy.SpecRecord

	FirstBoot  []node.Name // if all of these are up and none remembers a bucket, the cluster boots for the first time
	NewCluster bool        // the operator says that no other node runs
	Memory     Memory      // read from disk
	Version    string
	Since      int64 // Unix milliseconds when this process started, for display only

	NewID func() string      // returns a new unique id; the only source of randomness
	Wall  func() policy.Time // returns Unix milliseconds; can end a lease sooner, never later
}

// Sync is the barrier: the nodes that this node waits for when it boots (OTP: sync_nodes_mandatory,
// _optional, _timeout).
type Sync struct {
	Mandatory []node.Name
	Optional  []node.Name
	Timeout   policy.Timeout
	Defined   bool // false: no timeout is configured, and the node waits for nobody (OTP rule A-8)
}

// AppConfig is one app in this node's configuration.
type AppConfig struct {
	App     policy.App
	Spec    *policy.Spec // nil: a local app
	Defined bool         // it can run here: it has a command or is registered
	Type    policy.RestartType
	Denied  bool // not permitted here when the node boots (OTP: permissions)
	Restart Restart
	Start   bool   // started as soon as the node is up
	Broken  string // why the command could not have started when the node booted; empty: no reason is known
}

// Restart limits how often a node restarts an app that ended by itself. After Max restarts Within
// that time, the app counts as terminated. Backoff is the first pause before a restart. It doubles
// each time.
type Restart struct {
	Max     int
	Within  time.Duration
	Backoff time.Duration
}
