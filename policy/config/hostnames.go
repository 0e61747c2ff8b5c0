package config

// This file lets the name of a host stand for its node, in each key that takes a node of the cluster.

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// defaultBase is the name that the packages give a node.
const defaultBase = "regent"

func isHostOnly(n node.Name) bool { return !strings.Contains(string(n), "@") }

// isHostName is false in Erlang's format, which keeps Erlang's names.
func isHostName(v tree.Value) bool {
	_, err := node.Parse("n@" + v.Text)
	return err == nil && v.IsText() && !v.Erlang
}

// nodeOrHost reads the name of a node. A host's name stays as it is until resolveHosts, because a later file may name its node.
func (d *decoder) nodeOrHost(v tree.Value) node.Name {
	if !isHostName(v) {
		return d.node(v)
	}
	d.hostsAt = put(d.hostsAt, node.Name(v.Text), v.At)
	return node.Name(v.Text)
}

// hostResolver finds the node for each host name.
type hostResolver struct {
	*decoder
	bases  []string // the parts before the @, of the nodes that have one
	byHost map[string][]node.Name
	nodeOf map[node.Name]node.Name
}

// resolveHosts replaces each host name with the one node on that host.
func (d *decoder) resolveHosts(c *Config) {
	if len(d.hostsAt) == 0 {
		return
	}
	named := slices.DeleteFunc(c.Nodes(), isHostOnly)
	r := hostResolver{d, union(convert(named, node.Name.Base)), map[string][]node.Name{}, map[node.Name]node.Name{}}
	for _, n := range named {
		r.byHost[n.Host()] = append(r.byHost[n.Host()], n)
	}
	// These keys say which machines there are. So they may name a new one, unless "hosts" seems to list them all.
	machines := union(c.Servers, c.Sync.Mandatory, c.Sync.Optional, sortedKeys(c.Addresses), []node.Name{c.Arbiter})
	mayBeNew := !c.hostsSeemComplete()
	for _, word := range machines {
		r.resolve(word, mayBeNew || c.hasOwnAddress(word))
	}
	mayBeNew = len(r.byHost)+len(c.Hosts) == 0
	for _, word := range c.DistributedNodes() {
		r.resolve(word, mayBeNew)
	}
	c.Servers = r.replaceList(c.Servers, c.at.servers, "servers")
	c.Sync.Mandatory = r.replaceList(c.Sync.Mandatory, c.at.mandatory, "sync.mandatory")
	c.Sync.Optional = r.replaceList(c.Sync.Optional, c.at.optional, "sync.optional")
	c.Arbiter = cmp.Or(r.nodeOf[c.Arbiter], c.Arbiter)
	r.replaceInAddresses(c)
	for i, s := range c.Specs {
		if isAll(s) {
			continue
		}
		seen := map[node.Name]node.Name{}
		c.Specs[i].Groups = convert(s.Groups, func(group []node.Name) []node.Name {
			return r.replace(group, seen, "the list of "+string(s.App))
		})
	}
}

// resolve notes the node on a host. If the files name none there, it gets the name of the other nodes, as with "all".
func (r *hostResolver) resolve(word node.Name, mayBeNew bool) {
	if !isHostOnly(word) || r.nodeOf[word] != "" {
		return
	}
	c, host, at := r.config, string(word), r.hostsAt[word]
	there := r.byHost[host]
	n := cmp.Or(cmp.Or(there...), node.Name(cmp.Or(cmp.Or(r.bases...), defaultBase)+"@"+host))
	r.nodeOf[word] = n
	_, isKnown := c.Hosts[host]
	_, tooLong := node.Parse(string(n))
	switch {
	case len(there) > 1:
		r.errorf(at, "the host %s has several nodes: %s", host, join(there, plain)).Hint = "write the node's whole name"
	case len(there) == 0 && !isKnown && host == "all":
		r.errorf(at, "all can't be part of a list").Hint = "for an app, write nodes: all. Elsewhere, name the machines"
	case len(there) == 0 && !isKnown && host == each && !mayBeNew:
		r.errorf(at, "each can't be part of a list").Hint = "for one instance on each node, write nodes: each"
	case len(there) == 0 && !isKnown && hostAndPort.MatchString(host) && !isOwnAddress(host):
		r.errorf(at, "%s has a port, so it is no host", host).Hint = "remove the port. The key ports sets it for all voters"
	case tooLong != nil:
		r.errorf(at, "%v", tooLong)
	case len(there) == 1, (isKnown || mayBeNew || isOwnAddress(host)) && len(r.bases) <= 1:
		r.byHost[host] = []node.Name{n}
		c.at.nodes = append(c.at.nodes, mention{n, at})
	case len(r.errors) > maxReports: // nobody would see the hint, which compares all hosts
	case isKnown || mayBeNew:
		r.errorf(at, "the file names no node on the host %s, and its other nodes have different names", host).Hint = "write the node's whole name, such as " + string(n)
	default:
		hint := "add the machine to hosts, or write the node's whole name, such as " + string(n)
		if similar := similarHost(host, union(sortedKeys(r.byHost), sortedKeys(c.Hosts))); similar != "" {
			hint = "did you mean " + similar + "? Otherwise " + hint
		}
		r.errorf(at, "the file names no node on the host %s", host).Hint = hint
	}
}

// similarHost is stricter than MostSimilar, because the names of machines are short and alike: d is no typo of a.
func similarHost(host string, known []string) string {
	for _, k := range known {
		if strings.EqualFold(k, host) {
			return k
		}
	}
	if similar := MostSimilar(host, known); editDistance(host, similar) < max(len(host), len(similar)) {
		return similar
	}
	return ""
}

// replace returns the nodes for some words. seen has the word for each node of the list so far.
func (r *hostResolver) replace(words []node.Name, seen map[node.Name]node.Name, what string) []node.Name {
	return convert(words, func(word node.Name) node.Name {
		n := cmp.Or(r.nodeOf[word], word)
		if first, again := seen[n]; again {
			r.errorf(cmp.Or(r.hostsAt[word], r.hostsAt[first]), "node %s is repeated in %s", n, what)
		}
		seen[n] = word
		return n
	})
}

func (r *hostResolver) replaceList(words []node.Name, at listPositions, what string) []node.Name {
	nodes := r.replace(words, map[node.Name]node.Name{}, what)
	for i, word := range words {
		place := at.nodes[word]
		delete(at.nodes, word)
		at.nodes[nodes[i]] = place
	}
	return nodes
}

func (r *hostResolver) replaceInAddresses(c *Config) {
	for _, word := range sortedKeys(c.Addresses) {
		n := r.nodeOf[word]
		if n == "" {
			continue
		}
		at := r.entryAt[entryID{"addresses", string(word)}]
		if _, again := c.Addresses[n]; again {
			r.errorf(at, "addresses has entries for both %s and %s", word, n).Hint = "use the same name for the node in all files"
		}
		c.Addresses[n] = c.Addresses[word]
		r.entryAt[entryID{"addresses", string(n)}] = at
		delete(c.Addresses, word)
	}
}

// hostOf takes the name of a node or of a host.
func hostOf(word node.Name) string { return cmp.Or(word.Host(), string(word)) }

// isOwnAddress reports whether a host needs neither DNS nor an entry in "hosts".
func isOwnAddress(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil || host == "localhost"
}

func (c *Config) hasOwnAddress(word node.Name) bool {
	return isOwnAddress(hostOf(word)) || c.Addresses[word].Client != ""
}

// lacksAddress reports whether only DNS could find a node.
func (c *Config) lacksAddress(word node.Name) bool {
	_, listed := c.Hosts[hostOf(word)]
	return !listed && !c.hasOwnAddress(word)
}

// asShortName spells an address as a Go program does if it has peers with and without dots. Such an entry is no sign of a list.
var asShortName = strings.NewReplacer(".", "_", ":", "_")

// hostsSeemComplete reports whether "hosts" has at least half of the machines. With fewer, the cluster evidently uses DNS.
func (c *Config) hostsSeemComplete() bool {
	lacking := slices.DeleteFunc(c.Nodes(), func(n node.Name) bool { return !c.lacksAddress(n) })
	listed := 0
	for _, host := range sortedKeys(c.Hosts) {
		if host != asShortName.Replace(c.Hosts[host]) {
			listed++
		}
	}
	return listed > 0 && listed >= len(union(convert(lacking, hostOf)))
}
