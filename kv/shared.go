package kv

import (
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// permitJSON is the stored form of a PermitRecord.
type permitJSON struct {
	App   policy.App         `json:"app"`
	V     int                `json:"v"`
	Nodes map[node.Name]bool `json:"nodes"`
}

// specJSON is the stored form of a SpecRecord.
type specJSON struct {
	V int `json:"v"`
	policy.SpecRecord
}

func permitToJSON(r *policy.PermitRecord) permitJSON {
	j := permitJSON{App: r.App, V: recordVersion, Nodes: map[node.Name]bool{}}
	for _, p := range r.Nodes {
		j.Nodes[p.Node] = p.Permitted
	}
	return j
}

func decodePermit(c *policy.Cell, value []byte) (reason string) {
	var j permitJSON
	extra, err := policy.DecodeObject(value, &j)
	if err != nil {
		return "not a record of permissions: " + err.Error()
	}
	if policy.PermitKey(j.App) != c.Key {
		return fmt.Sprintf("permissions of %q under the key of %q", j.App, c.Key.Name)
	}
	r := &policy.PermitRecord{App: j.App, Extra: extra}
	for _, n := range slices.Sorted(maps.Keys(j.Nodes)) {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Sprintf("%q is no node name", n)
		}
		r.Nodes = append(r.Nodes, policy.NodePermit{Node: n, Permitted: j.Nodes[n]})
	}
	c.Permit = r
	return ""
}

func specToJSON(r policy.SpecRecord) specJSON {
	// Write [] and not null. An external NATS has no voters.
	r.Voters = append([]node.Name{}, r.Voters...)
	r.Specs = append([]policy.Spec{}, r.Specs...)
	return specJSON{recordVersion, r}
}

func decodeSpec(c *policy.Cell, value []byte) (reason string) {
	var j specJSON
	extra, err := policy.DecodeObject(value, &j)
	if err != nil {
		return "not a specification: " + err.Error()
	}
	for _, n := range append(slices.Clone(j.Voters), j.Node) {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Sprintf("%q is no node name", n)
		}
	}
	r := &j.SpecRecord
	r.Extra = extra
	r.Voters = slices.Sorted(slices.Values(r.Voters))
	if r.Specs, err = policy.SortSpecs(r.Specs); err == nil {
		r.Loaded, err = policy.SortSpecs(r.Loaded)
	}
	if err != nil {
		return "not a specification: " + err.Error()
	}
	c.Config = r
	return ""
}
