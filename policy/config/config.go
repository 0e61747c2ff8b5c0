package config

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Config is the result of all files together. All lists are sorted by name, except the node lists
// of Sync and Servers, which keep their order.
//
// A new key of an app belongs in app.go, see App. Any other new key needs, all in this file:
//
//   - a field of Config. newDecoder sets the default, unless it is the zero value
//   - an entry in regentKeys, which reads and documents it
//   - a line in Config.YAML
type Config struct {
	Rules       policy.Rules
	RulesGiven  bool          // a file has the key rules
	Specs       []policy.Spec // distributed apps
	Apps        []App         // all apps that are defined or distributed
	Sync        Sync
	Permissions []Permission
	NetTicktime time.Duration // 0: not set. Only for connections between processes: for apps the lease counts
	Hosts       []Host
	Ports       Ports
	Addresses   []Address
	Lease       time.Duration // 0: default, see Timing
	KVOutage    time.Duration // 0: default, see Timing
	Servers     []node.Name   // empty: default, see Voters
	Arbiter     node.Name     // "": none
	AllowExec   bool          // other nodes may run commands of the operating system on this node
	Cookies     []Foreign     // nodes of other clusters that this node talks to
	Env         []Section     // sections of other applications, and keys of kernel that regent doesn't use
	Warnings    []Diagnostic

	at positions
}

// positions holds positions in the files, for errors that are found later.
type positions struct {
	distributed, servers, arbiter, lease, kvOutage, clientPort, clusterPort Position

	nodes []located[node.Name] // every mention of a node
}

// located is a value with its position.
type located[T any] struct {
	value T
	at    Position
}

// Sync says for which nodes a node waits when it starts (OTP: sync_nodes_mandatory,
// sync_nodes_optional, sync_nodes_timeout).
type Sync struct {
	Mandatory, Optional []node.Name
	Timeout             policy.Timeout
	Defined             bool // Timeout is set; without it the node waits for nobody
}

// Permission is an entry of OTP's kernel parameter permissions.
type Permission struct {
	App       policy.App
	Permitted bool
}

// Host maps the host part of node names to an address.
type Host struct{ Name, Addr string }

// Ports are the first ports on each host. See PortMap.
type Ports struct{ Client, Cluster int }

// Defaults of Ports.
const (
	defaultClientPort  = 4222
	defaultClusterPort = 6222
)

// Address says where other nodes reach a node: HOST:PORT for clients, and HOST:PORT for the other
// servers.
type Address struct {
	Node            node.Name
	Client, Cluster string // "" in Config.Addresses: the default of PortMap
}

// Foreign is a node of another cluster, with the way to reach it (OTP: erlang:set_cookie/2).
type Foreign struct {
	Node    node.Name
	File    string // cookie file of that cluster
	Server  string // NATS server of that cluster
	Cluster string // "": same name as our cluster
}

// Section is the environment of an application (OTP: application:get_env/2).
type Section struct {
	App    string
	Values []Value
}

// Value is a key of a section. Its value is JSON.
type Value struct{ Key, JSON string }

// yamlKeys are the keys at the top of a YAML file.
func (d *decoder) yamlKeys() []field {
	return slices.Concat([]field{
		d.distributedKey(),
		{"sync", func(v value) { d.object(v, "sync", d.syncKeys("sync.")...) }, doc{
			inner: func() []field { return d.syncKeys("sync.") }}},
		d.permissionsKey(),
		d.netTicktimeKey(),
		{"application_env", d.readEnvironments, doc{
			erlang: "{APP, [{KEY, …}]}", value: "`APP: {KEY: anything}` each", meaning: "settings of other applications"}},
	}, d.regentKeys())
}

// syncPrefix: in kernel, the keys of YAML's sync have this prefix.
const syncPrefix = "sync_nodes_"

// kernelKeys are the keys of kernel that regent uses.
func (d *decoder) kernelKeys() []field {
	keys := []field{d.distributedKey()}
	for _, f := range d.syncKeys(syncPrefix) {
		f.name = syncPrefix + f.name
		keys = append(keys, f)
	}
	return append(keys, d.permissionsKey(), d.netTicktimeKey())
}

func (d *decoder) distributedKey() field {
	return field{"distributed", d.readDistributed, doc{
		erlang: kernelForm("distributed"), value: "list of entries, the three below",
		meaning: "which apps are distributed, and where they may run",
		inner:   func() []field { return d.entryKeys(&entry{}) },
	}}
}

// entryKeys are the keys of an entry of distributed in YAML.
func (d *decoder) entryKeys(e *entry) []field {
	return []field{
		{"app", func(v value) { e.app, _ = d.app(v); e.at = v.at }, doc{
			erlang: entryForm, value: "app", meaning: "its name"}},
		{"timeout", func(v value) { e.timeout, _ = d.timeout(v, "timeout", 0) }, doc{
			erlang: entryForm, value: "duration or `infinity`", defaultValue: "`0`; may be left out in Erlang too",
			meaning: "how long a dead node may take to come back before its app moves"}},
		{"nodes", func(v value) { storeIfOK(&e.groups)(d.groups(v)) }, doc{
			erlang: entryForm, value: "list of nodes and groups",
			meaning: "in order of priority; a group of equals is a tuple in Erlang, a nested list in YAML"}},
	}
}

// entryForm is the Erlang form of an entry of distributed.
const entryForm = "{App, Timeout, Nodes}"

// syncKeys are the keys of Sync. within is their prefix in errors.
func (d *decoder) syncKeys(within string) []field {
	return []field{
		{"mandatory", func(v value) { d.mandatory = d.nodeList(v, within+"mandatory") }, doc{
			erlang: kernelForm(syncPrefix + "mandatory"), value: "list of nodes", meaning: "nodes that must come up too: a node waits for them, and ends if one is missing"}},
		{"optional", func(v value) { d.optional = d.nodeList(v, within+"optional") }, doc{
			erlang: kernelForm(syncPrefix + "optional"), value: "list of nodes", meaning: "a node waits for these too, and goes on without them"}},
		{"timeout", func(v value) { d.syncTimeout(v, within+"timeout") }, doc{
			erlang: kernelForm(syncPrefix + "timeout"), value: "duration or `infinity`", defaultValue: "no waiting", meaning: "how long a node waits for them"}},
	}
}

func (d *decoder) permissionsKey() field {
	return field{"permissions", d.readPermissions, doc{
		erlang: kernelForm("permissions"), value: "`APP: true` or `false` each", defaultValue: "`true`", meaning: "whether this node may run an app"}}
}

func (d *decoder) netTicktimeKey() field {
	return field{"net_ticktime", func(v value) {
		storeIfOK(&d.config.NetTicktime)(d.duration(v, "net_ticktime", time.Second, time.Second))
	}, doc{
		erlang: kernelForm("net_ticktime"), value: "duration (Erlang: seconds)", meaning: "a node that is silent for so long is cut off from messages. For apps the lease counts"}}
}

// regentKeys are the keys of the section regent. In YAML they are at the top.
func (d *decoder) regentKeys() []field {
	return []field{
		{"rules", func(v value) {
			storeIfOK(&d.config.Rules)(oneOf(d, v, "rules", policy.ErlangRules, policy.RegentRules))
		}, doc{
			value: alternatives([]policy.Rules{policy.ErlangRules, policy.RegentRules}), defaultValue: "[by the syntax](#rules)",
			meaning: "whose defaults apps have: [rules](#rules)"}},
		{"hosts", d.readHosts, doc{
			value: "`HOST: address` each", defaultValue: "the host's name", meaning: "address of a host. The host is the part of a node name after the `@`"}},
		{"ports", func(v value) { d.object(v, "ports", d.portKeys()...) }, doc{
			inner: d.portKeys}},
		{"addresses", d.readAddresses, doc{
			entry: "NODE", inner: func() []field { return d.addressKeys(&Address{}) }}},
		{"lease", func(v value) { d.positive(v, "lease", &d.config.Lease, &d.config.at.lease) }, doc{
			value: "duration", defaultValue: code(policy.EmbeddedTTL) + "; external NATS: " + code(policy.ExternalTTL),
			meaning: "if a whole machine is lost, the others wait at least this long, until the old copy is certainly dead. Slow disks and networks need a longer one, up to 10m; a node says which"}},
		{"kv_outage", func(v value) { d.positive(v, "kv_outage", &d.config.KVOutage, &d.config.at.kvOutage) }, doc{
			value: "duration", defaultValue: code(policy.EmbeddedKVOutage) + "; external NATS: " + code(policy.ExternalKVOutage),
			meaning: "apps run on through an outage of the store that is no longer than this. If you shorten the lease, shorten this too"}},
		{"servers", func(v value) { d.servers = d.nodeList(v, "servers") }, doc{
			value: "list of nodes", defaultValue: "[voters](#voters)", meaning: "the voters: nodes that keep the records"}},
		{"arbiter", d.readArbiter, doc{
			value: "node", meaning: "one more voter, which runs no app"}},
		{"apps", d.readApps, doc{
			value: "`APP: keys` each", meaning: "what each app is: [the next table](#keys-of-an-app)",
			entry: "APP", inner: func() []field { return d.appKeys(&definition{}) }}},
		{"allow_exec", func(v value) { storeIfOK(&d.config.AllowExec)(d.bool(v, "allow_exec")) }, doc{
			value: "`true` or `false`", defaultValue: code(false),
			meaning: "everybody who may send messages to this node may run [commands of the operating system](messaging.md#commands-of-the-operating-system) on it"}},
		{"cookies", d.readCookies, doc{
			entry: "NODE", inner: func() []field { return d.cookieKeys(&Foreign{}) }}},
	}
}

func (d *decoder) portKeys() []field {
	c := d.config
	port := func(dst *int, at *Position, what string) func(value) {
		return func(v value) {
			if n, ok := d.integer(v, what, 1, 65535); ok {
				*dst, *at = n, v.at
			}
		}
	}
	return []field{
		{"client", port(&c.Ports.Client, &c.at.clientPort, "ports.client"), doc{
			value: "port", defaultValue: code(defaultClientPort), meaning: "where clients reach the first node of a host: [ports](#ports)"}},
		{"cluster", port(&c.Ports.Cluster, &c.at.clusterPort, "ports.cluster"), doc{
			value: "port", defaultValue: code(defaultClusterPort), meaning: "where the other voters reach it"}},
	}
}

func (d *decoder) addressKeys(a *Address) []field {
	return []field{
		{"client", func(v value) { storeIfOK(&a.Client)(d.hostPort(v)) }, doc{
			value: "`HOST:PORT`", defaultValue: "[by host](#ports)", meaning: "where clients reach this node"}},
		{"cluster", func(v value) { storeIfOK(&a.Cluster)(d.hostPort(v)) }, doc{
			value: "`HOST:PORT`", defaultValue: "[by host](#ports)", meaning: "where the other voters reach it"}},
	}
}

func (d *decoder) cookieKeys(f *Foreign) []field {
	return []field{
		{"file", func(v value) { storeIfOK(&f.File)(d.text(v, "a cookie file")) }, doc{
			value: "path", meaning: "file on this machine with the cookie of a node [in another cluster](messaging.md#nodes)"}},
		{"server", func(v value) { storeIfOK(&f.Server)(d.text(v, "the URL of a NATS server")) }, doc{
			value: "URLs with commas between them", meaning: "NATS of that cluster, such as `tls://HOST:4222`"}},
		{"cluster", func(v value) { storeIfOK(&f.Cluster)(d.text(v, "the name of a cluster")) }, doc{
			value: "name", defaultValue: "that of this cluster", meaning: "name of that cluster"}},
	}
}

// YAML returns c as one YAML file with all defaults. Two configurations give the same text exactly
// if they mean the same, whatever their syntax and files. Load of this text gives an equal Config,
// except for warnings. Unused keys of kernel are in application_env.
//
// Defaults that depend on how the node is started are printed as comments.
func (c *Config) YAML() string {
	var y yamlPrinter
	y.line(0, "rules", string(c.Rules))
	y.sync(c)
	y.distributed(c.Specs)
	y.block(0, "permissions", len(c.Permissions), func(i int) {
		y.line(1, string(c.Permissions[i].App), strconv.FormatBool(c.Permissions[i].Permitted))
	})
	if c.NetTicktime > 0 {
		y.line(0, "net_ticktime", c.NetTicktime.String())
	}
	y.block(0, "hosts", len(c.Hosts), func(i int) { y.line(1, c.Hosts[i].Name, scalar(c.Hosts[i].Addr)) })
	y.line(0, "ports", fmt.Sprintf("{client: %d, cluster: %d}", c.Ports.Client, c.Ports.Cluster))
	y.block(0, "addresses", len(c.Addresses), func(i int) { y.address(c.Addresses[i]) })
	y.byMode("lease", c.Lease, policy.EmbeddedTTL, policy.ExternalTTL)
	y.byMode("kv_outage", c.KVOutage, policy.EmbeddedKVOutage, policy.ExternalKVOutage)
	y.servers(c)
	y.text(0, "arbiter", string(c.Arbiter))
	y.line(0, "allow_exec", strconv.FormatBool(c.AllowExec))
	y.block(0, "cookies", len(c.Cookies), func(i int) { y.cookie(c.Cookies[i]) })
	y.block(0, "apps", len(c.Apps), func(i int) { y.app(c, c.Apps[i]) })
	y.block(0, "application_env", len(c.Env), func(i int) {
		values := c.Env[i].Values
		y.block(1, c.Env[i].App, len(values), func(i int) { y.line(2, values[i].Key, values[i].JSON) })
	})
	return y.String()
}
