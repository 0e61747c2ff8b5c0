package config

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// positions remembers where values are in the files. Checks that involve several keys report these places.
type positions struct {
	distributed, all, arbiter, lease, kvOutage, cleanup, clientPort, clusterPort, nats, remoteApply Position

	mandatory, optional, servers listPositions
	nodes                        []mention // every node name in the files; the names from "distributed" come first

	hosts       map[string]Position
	apps        map[policy.App]Position
	refusals    []Refusal
	files       []string
	erlangFiles []string
	origin      origin

	jobsWithoutZone []policy.App // sorted
	unlistedJobs    []policy.App // the jobs that the files leave out of distributed, sorted
}

// listPositions says where a list and each of its nodes are.
type listPositions struct {
	list  Position
	nodes map[node.Name]Position
}

type mention struct {
	node node.Name
	at   Position
}

func (p *positions) mention(names []node.Name, at map[node.Name]Position) {
	for _, n := range names {
		p.nodes = append(p.nodes, mention{n, at[n]})
	}
}

// finish completes the configuration after the last file, and checks the keys against each other.
func (d *decoder) finish() {
	c := d.config
	c.RulesGiven = c.Rules != ""
	c.Rules = cmp.Or(c.Rules, d.distributedRules, d.appRules, d.lastRules)
	c.Sync.Defined = c.Sync.Timeout != 0
	d.finishApps(c)
	d.checkNames(c)
	d.checkCluster(c)
	d.checkNATS(c)
	d.checkHosts(c)
	d.checkAddresses(c)
	d.checkStrays(c)
	d.warnAboutNoEffect(c)
	d.warnAboutLongerLease(c)
	d.warnAboutManyCommands(c)
	d.warnAboutEndingNodes(c)
}

func (d *decoder) finishApps(c *Config) {
	apps := map[policy.App]App{}
	for _, s := range c.Specs {
		delete(d.emptyApps, s.App) // an app in Go needs no further key
		apps[s.App] = newApp(s.App, c.Rules)
	}
	if !d.readApps(apps) {
		d.resolveHosts(c)
		return // further errors would only be about the missing defaults
	}
	c.Apps = convert(sortedKeys(apps), func(name policy.App) App { return d.expandRestartWhen(apps[name]) })
	d.placeApps(c)
	slices.SortFunc(c.Specs, func(a, b policy.Spec) int { return cmp.Compare(a.App, b.App) })
	includedBy := d.checkIncluded(c)
	groups := d.findGroups(c)
	if len(d.errors) > 0 {
		return // included apps may be undefined or form a cycle
	}
	d.checkUnitsAndAddresses(c)
	d.checkMounts(c)
	d.checkData(c)
	d.checkUnits(c)
	d.finishCompose(c)
	d.checkJobs(c, groups)
	for i := range c.Apps {
		c.Apps[i].trimRestartGiven()
	}
	var withoutCommand []string
	for _, s := range c.Specs {
		if !apps[s.App].HasWork() && len(withoutCommand) < maxReports {
			withoutCommand = append(withoutCommand, string(s.App))
		}
	}
	d.distributeJobs(c, withoutCommand)
	for i := range c.Apps {
		a := &c.Apps[i]
		a.FullStart = a.FullStart || a.StartPhases != nil // as in OTP, even if the list is empty
		s, isDistributed := c.Spec(a.Name)
		a.Local = !isDistributed
		d.checkAnnounce(a, includedBy[a.Name] != "")
		c.at.apps = put(c.at.apps, a.Name, d.keyAt(a.Name))
		c.checkEscape(a)
		if isDistributed {
			*s = c.Distribute(s.App, s.Timeout, s.Groups)
			s.Together = groups[s.App]
		} else if includedBy[a.Name] == "" {
			d.checkLocal(c, a, withoutCommand)
		}
		d.warnAboutEmptyApp(a, includedBy[a.Name] != "")
	}
	d.checkFreeze(c)
	d.checkCopies(c)
}

// addSpecs adds the entries of further apps. It sorts once, because each single insertion would move the whole list.
func (c *Config) addSpecs(added []policy.Spec) {
	c.Specs = append(c.Specs, added...)
	slices.SortFunc(c.Specs, func(a, b policy.Spec) int { return cmp.Compare(a.App, b.App) })
}

var longOrShort = words("long", "short")

// checkNames refuses a mix of short and long names. In Erlang such nodes never connect.
func (d *decoder) checkNames(c *Config) {
	c.at.mention(c.Sync.Mandatory, c.at.mandatory.nodes)
	c.at.mention(c.Sync.Optional, c.at.optional.nodes)
	c.at.mention(c.Servers, c.at.servers.nodes)
	if c.Arbiter != "" {
		c.at.nodes = append(c.at.nodes, mention{c.Arbiter, c.at.arbiter})
	}
	for _, n := range sortedKeys(c.Addresses) {
		c.at.nodes = append(c.at.nodes, mention{n, d.entryAt[entryID{"addresses", string(n)}]})
	}
	for _, m := range c.at.nodes {
		if first, long := c.at.nodes[0], m.node.Long(); long != first.node.Long() {
			e := d.errorf(m.at, "%s is a %s name, but %s at %v is a %s one",
				m.node, longOrShort(long), first.node, first.at, longOrShort(!long))
			e.Hint = "the names in a cluster must be all short (-sname) or all long (-name)"
			return
		}
	}
}

func (d *decoder) checkCluster(c *Config) {
	switch {
	case c.Arbiter == "" && len(c.Servers) == 2 && c.NATS.Server == "":
		e := c.twoVoters(c.at.servers.list, c.Servers)
		*d.errors.add(e.Position, e.Message) = e
	case slices.Contains(c.Servers, c.Arbiter):
		d.errorf(c.at.arbiter, "arbiter %s is also in servers", c.Arbiter)
	case slices.Contains(c.DistributedNodes(), c.Arbiter):
		d.errorf(c.at.arbiter, "arbiter %s is also among the nodes of an app", c.Arbiter).Hint = "an arbiter is only a voter and runs no app"
	}
	if c.Ports.Client == c.Ports.Cluster {
		d.errorf(cmp.Or(c.at.clusterPort, c.at.clientPort), "ports.client and ports.cluster are both %d", c.Ports.Client)
	}
	for _, n := range sortedKeys(c.Cookies) {
		if f := c.Cookies[n]; f.File == "" || f.Server == "" {
			e := d.errorf(d.entryAt[entryID{"cookies", string(n)}], "the cookie of %s needs a file and a server", n)
			e.Hint = "write {file: FILE, server: URL}"
		}
	}
}

func (d *decoder) warnAboutNoEffect(c *Config) {
	for _, at := range []listPositions{c.at.mandatory, c.at.optional} {
		if !c.Sync.Defined && len(at.nodes) > 0 {
			timeout := words(syncPrefix+"timeout", "sync.timeout")(slices.Contains(c.at.erlangFiles, at.list.File))
			w := d.warnf(at.list, "the list has no effect: without %s the node does not wait", timeout)
			w.Hint = "give a timeout, or infinity"
		}
	}
	for _, n := range c.Sync.Optional {
		if _, also := c.at.mandatory.nodes[n]; also {
			d.warnf(c.at.optional.nodes[n], "%s is mandatory already", n)
		}
	}
	for _, app := range sortedKeys(c.Permissions) {
		if _, ok := c.App(app); !ok {
			at := d.entryAt[entryID{"permissions", string(app)}]
			d.warnf(at, "the permission has no effect unless a program registers or loads %s", app)
		}
	}
}

func (d *decoder) warnAboutEndingNodes(c *Config) {
	for _, a := range c.Apps {
		setting := "on_crash_loop: end_node"
		if a.Type == policy.Permanent && !a.CrashLoopGiven {
			setting = "type: permanent"
		} else if a.OnCrashLoop != policy.CrashEndNode {
			continue
		}
		w := d.warnf(d.keyAt(a.Name, "on_crash_loop", "type"),
			"%s has %s, so its crashes end the node and all its apps. The cluster can lose its quorum", a.Name, setting)
		w.Hint = "to move only this app, set on_crash_loop: next_node"
	}
}

// CheckNode checks whether a node can use this configuration. Its name must be short or long like
// the others, and a hidden node must not be in distributed. The error is a Diagnostic.
func (c *Config) CheckNode(self node.Name, hidden bool) error {
	for _, m := range c.at.nodes {
		if long := m.node.Long(); long != self.Long() {
			return Diagnostic{
				Position: m.at,
				Message:  fmt.Sprintf("%s is a %s name, but this node (%s) has a %s name", m.node, longOrShort(long), self, longOrShort(!long)),
				Hint:     "the names in a cluster must be all short (--sname) or all long (--name)",
			}
		}
		if hidden && m.node == self && slices.Contains(c.DistributedNodes(), self) {
			return Diagnostic{
				Position: m.at,
				Message:  fmt.Sprintf("%s is hidden and can't be in distributed", self),
				Hint:     "start it without --hidden, or take it out of the list",
			}
		}
	}
	return nil
}
