package manager

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// specMax leaves room for the other fields of the record that holds the specification.
const specMax = kv.MaxValue - 16<<10

// CheckSpecs refuses a specification that does not fit into its record. The error wraps ErrConfig.
func CheckSpecs(specs []policy.Spec) error {
	raw, err := json.Marshal(specs)
	if err != nil || len(raw) > specMax {
		return fmt.Errorf("%w: %d distributed apps are too many: %d bytes of specification, at most %d", ErrConfig, len(specs), len(raw), specMax)
	}
	return nil
}

// specification is the record for what this node's configuration says.
func (n *Node) specification() *policy.SpecRecord {
	return &policy.SpecRecord{Node: n.plan.self, Digest: n.plan.digest, Voters: n.plan.voters, Specs: n.opts.Config.Specs}
}

// Applied is the result of ApplyConfig.
type Applied struct {
	Nodes   []node.Name // all nodes that are up; they use the new specification now
	Changed []string    // a text for each change; empty: no change
}

// ApplyConfig makes the distributed apps of c the specification of the whole cluster (OTP: a
// changed kernel parameter distributed, rule A-7). It returns when every node that is up uses the
// new specification. No running app moves because of that. The new lists of nodes count for the
// next start, failover or command, and when a better node returns. From then on, a node with other
// configuration files is refused (exit code 6), until the next ApplyConfig.
//
// Errors: ErrVoters if c has other voters, ErrInUse if an app that is started would no longer be
// distributed, ErrOvertaken, ErrConfig, and those of Call.
func (n *Node) ApplyConfig(ctx context.Context, c *Config) (Applied, error) {
	var voters []node.Name // stays empty on an external NATS: no node is a voter there
	if !n.plan.external {
		var err error
		if voters, err = c.Voters(n.plan.self); err != nil {
			return Applied{}, fmt.Errorf("%w: %w", ErrConfig, err)
		}
	}
	return n.apply(ctx, voters, c.Specs)
}

func (n *Node) apply(ctx context.Context, voters []node.Name, specs []policy.Spec) (Applied, error) {
	if len(specs) == 0 {
		return Applied{}, fmt.Errorf("%w: nothing is distributed", ErrConfig)
	}
	if err := CheckSpecs(specs); err != nil {
		return Applied{}, err
	}
	if n.plan.external {
		voters = nil
	}
	rec := &policy.SpecRecord{Digest: policy.Digest(n.opts.Cluster, voters, specs), Voters: voters, Specs: specs}
	done := Applied{Changed: n.changes(ctx, specs)}
	detail := "applied: " + strings.Join(done.Changed, "; ")
	if len(done.Changed) == 0 {
		detail = "applied: no change"
	}
	if err := n.Call(ctx, machine.Command{Verb: machine.VerbConfig, Apply: rec, Detail: detail}); err != nil {
		return Applied{}, err
	}
	for _, s := range n.View().Nodes {
		if s.State == status.NodeUp {
			done.Nodes = append(done.Nodes, s.Name)
		}
	}
	return done, nil
}

func (n *Node) changes(ctx context.Context, specs []policy.Spec) []string {
	now := n.opts.Config.Specs
	if p := n.running(); p != nil {
		ctx, cancel := context.WithTimeout(ctx, askStoreMax)
		defer cancel()
		if c, err := p.store.ReadThrough(ctx, policy.ConfigKey(), false); err == nil && c.Config != nil {
			now = c.Config.Specs
		}
	}
	changed := []string{}
	for _, d := range config.CompareSpecs(now, specs) {
		changed = append(changed, d.Change())
	}
	return changed
}

// difference says how the cluster's specification differs from this node's.
func (n *Node) difference(theirs *policy.SpecRecord) string {
	var parts []string
	for _, d := range config.CompareSpecs(theirs.Specs, n.opts.Config.Specs) {
		parts = append(parts, fmt.Sprintf("%s (theirs and ours)", d))
	}
	if !slices.Equal(theirs.Voters, n.plan.voters) {
		parts = append(parts, fmt.Sprintf("voters differ: %v and %v (theirs and ours)", theirs.Voters, n.plan.voters))
	}
	if len(parts) == 0 {
		return ""
	}
	return ": " + strings.Join(parts, "; ")
}
