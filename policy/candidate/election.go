package candidate

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Servers are those that hold the records.
type Servers struct {
	Count  int
	Leader string // a voter's server has the name of its node
}

// outlasting returns the shortest lease that survives an outage. An owner ends its work after two thirds of its lease without a renewal.
func outlasting(outage time.Duration) time.Duration { return (outage * 3 / 2).Round(time.Second) }

// MayFearElections reports whether the lease is too short for some servers. Otherwise nobody needs to ask for them.
func (c Config) MayFearElections() bool { return c.usefulLease() < outlasting(policy.ExternalKVOutage) }

// ElectionWarning warns of a lease that an election of these servers would break. ok is false if the lease is long enough.
func (c Config) ElectionWarning(s Servers) (_ Note, ok bool) {
	election := policy.ExternalKVOutage
	if _, err := node.Parse(s.Leader); err == nil {
		election = policy.EmbeddedKVOutage
	}
	if s.Count < 2 || c.usefulLease() >= outlasting(election) {
		return Note{}, false
	}
	withGrace := (outlasting(election)*3/4 + c.Grace).Truncate(time.Second) + time.Second // see usefulLease
	enough := max(outlasting(election), withGrace)
	text := fmt.Sprintf("%s: a lease of %v is too short for these NATS servers, which need up to %v for an election. The loss of one server can kill healthy work. Raise the lease to %v or more",
		c.Name, c.Lease.TTL, election, enough)
	return Note{Text: text, Warning: true}, true
}
