package standby

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Should a failover prefer another standby to this node?

// Steering is what the state machine knows for the verdict on an app's settings. It is empty if this node compares none.
type Steering struct {
	Nodes    []node.Name  // the app's list
	Versions []string     // of regent, for each of Nodes; empty if unknown
	Owner    node.Name    // empty while the app runs nowhere, or only on trial
	Epoch    policy.Epoch // of the instance that runs, also on trial; otherwise 0
}

// Equal reports whether nothing has changed.
func (s Steering) Equal(o Steering) bool {
	return s.Owner == o.Owner && s.Epoch == o.Epoch && slices.Equal(s.Nodes, o.Nodes) && slices.Equal(s.Versions, o.Versions)
}

// VersionOf is a Versions.
func (s Steering) VersionOf(n node.Name) string {
	if i := slices.Index(s.Nodes, n); i >= 0 {
		return s.Versions[i]
	}
	return ""
}

// Versions returns the version of regent that a node runs now, or "" if that is unknown.
type Versions func(node.Name) string

// CompareCurrent is like Compare. It ignores the last report of a node that runs another release since then.
func (r Settings) CompareCurrent(standby, owner node.Name, versionOf Versions) []Unlikeness {
	all := r.Compare(standby, owner)
	isOutdated := func(n node.Name) bool {
		version := versionOf(n)
		return version != "" && version != r.Nodes[n].Version
	}
	if len(all) == 0 || isOutdated(standby) || isOutdated(owner) {
		return nil
	}
	return all
}

// Verdict is what a node thinks of its own settings of one app. The zero value has found no difference.
type Verdict struct {
	judged  *Settings
	owner   node.Name
	isStale bool
}

// Judge reports whether the verdict has changed. runsOn is empty while the app runs nowhere, or only on trial.
// The last owner then still counts. A record that has not changed must be the same pointer, which spares the comparison.
func (v *Verdict) Judge(r *Settings, self, runsOn node.Name, versionOf Versions) (changed bool) {
	owner := cmp.Or(runsOn, v.owner, r.Owner)
	if r == v.judged && owner == v.owner {
		return false
	}
	was := v.isStale
	isStale := slices.ContainsFunc(r.CompareCurrent(self, owner, versionOf), func(u Unlikeness) bool { return u.Stale })
	*v = Verdict{judged: r, owner: owner, isStale: isStale}
	return isStale != was
}

// Doubt makes the next Judge compare again, because the version of a node may have changed.
func (v *Verdict) Doubt() { v.judged = nil }

// IsStale reports whether the node lacks a change of the owner, or has one of its own.
func (v *Verdict) IsStale() bool { return v.isStale }
