package rollout

// Do the files of the nodes agree?

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

const (
	hintCopy     = "copy the right file to each machine, and run the command again. With remote_apply, only run: regent apply FILE"
	hintIntended = hintCopy + ". If the difference is intended, use regent config apply, regent reload and regent start"
)

// sharedKeys are the keys outside of apps that don't describe one machine.
var sharedKeys = []string{"lease", "kv_outage", "ports", "hosts", "addresses", "servers", "arbiter", "application_env"}

// split returns the nodes with the most common value, and the other nodes.
func split(nodes []Node, value func(Node) string) (usual, odd []Node) {
	count, most := map[string]int{}, ""
	for _, n := range nodes {
		v := value(n)
		if count[v]++; count[v] > count[most] {
			most = v
		}
	}
	for _, n := range nodes {
		if value(n) == most {
			usual = append(usual, n)
		} else {
			odd = append(odd, n)
		}
	}
	return usual, odd
}

func names(nodes []Node) string {
	return join(collect(nodes, func(n Node) []node.Name { return []node.Name{n.Name} }))
}

// compareSpecs finds the wanted specification. Files without one leave it to the others.
func (p *planner) compareSpecs() {
	witness := slices.IndexFunc(p.nodes, func(n Node) bool { return n.Name == p.doc.Node })
	p.old = p.nodes[max(witness, 0)].ClusterSpecs
	p.wanted = p.old
	withSpecs := slices.DeleteFunc(slices.Clone(p.nodes), func(n Node) bool { return len(n.Specs) == 0 })
	usual, odd := split(withSpecs, func(n Node) string { return policy.Digest("", nil, n.Specs) })
	for _, n := range odd {
		var differences []string
		for _, d := range config.CompareSpecs(usual[0].Specs, n.Specs) {
			differences = append(differences, d.Change())
		}
		p.refuse(hintCopy, "the files of %s differ from those of %s in distributed (%s)", n.Name, names(usual), join(differences))
	}
	if len(usual) > 0 && !policy.SameSpecs(p.old, usual[0].Specs) {
		p.wanted, p.Specs = usual[0].Specs, usual[0].Specs
		p.describeSpecs()
	}
}

// compareSettings refuses new differences. One that an app already runs with may be intended.
func (p *planner) compareSettings() {
	for _, s := range p.wanted {
		have := p.where(func(n Node) bool { return n.defines(s.App) })
		lack := p.where(func(n Node) bool { return p.isFor(n, s.App) && !n.defines(s.App) })
		if len(have) > 0 && len(lack) > 0 {
			p.refuse(hintIntended, "the files of %s lack apps.%s, which those of %s have", join(lack), s.App, join(have))
		}
	}
	for _, key := range collect(p.nodes, func(n Node) []string { return slices.Sorted(maps.Keys(n.Hashes)) }) {
		app := config.AppOf(key)
		users := slices.DeleteFunc(slices.Clone(p.nodes), func(n Node) bool {
			if app == "" {
				return len(n.Specs) == 0 || !slices.Contains(sharedKeys, key)
			}
			return !n.defines(app) || !p.isFor(n, app) || len(n.Specs) == 0 && n.Hashes[key] != "" && config.IsSpecKey(key)
		})
		const differ = "the files of %s differ from those of %s in %s"
		switch usual, odd := split(users, func(n Node) string { return n.Hashes[key] }); {
		case len(odd) == 0:
		case slices.ContainsFunc(users, func(n Node) bool { return n.Hashes[key] != n.InUse[key] }),
			policy.FindSpec(p.wanted, app) != nil && neverStarted(p.status(app)):
			p.refuse(hintIntended, differ, names(odd), names(usual), key)
		case app != "":
			p.note(differ+". The nodes already use these values", names(odd), names(usual), key)
		}
	}
}
