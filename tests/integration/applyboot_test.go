//go:build linux

package integration

import (
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
)

// applyVerdict is what "regent apply" does with a file.
type applyVerdict string

const (
	boots   applyVerdict = "boots"   // it installs the file, and the node restarts with it
	untried applyVerdict = "untried" // it refuses the file, unless it gets --allow-untried
	refused applyVerdict = "refused" // it refuses the file, also with that flag
)

// wrongValue is well-formed, but does not fit the machine. Its lines replace those with the same keys.
type wrongValue struct {
	key, lines string
	want       applyVerdict
	says       string
}

// withVoters is tried on three voters. Another program has the port $TAKEN, and nothing listens at $FREE.
var withVoters = []wrongValue{
	{"sync.mandatory", "sync: {mandatory: [node4@lxw], timeout: 1s}", untried, "node4@lxw"},
	{"sync.optional", "sync: {optional: [node4@lxw], timeout: infinity}", untried, "node4@lxw"},
	{"sync.timeout", "sync: {optional: [node4@lxw], timeout: 1h}", untried, "node4@lxw"},
	{"distributed", "distributed: [{app: far, nodes: [node1@host.example]}]", refused, "long"},
	{"addresses.NODE.client", "addresses: {$OTHERS, node3@lxw: {client: '127.0.0.1:$TAKEN', cluster: '$CLUSTER3'}}", refused, "another program"},
	{"addresses.NODE.cluster", "addresses: {$OTHERS, node3@lxw: {client: '$CLIENT3', cluster: '127.0.0.1:$TAKEN'}}", refused, "another program"},
	{"addresses.NODE.cluster", "addresses: {$OTHERS, node3@lxw: {client: '$CLIENT3', cluster: '$CLUSTER1'}}", refused, "would both use"},
	{"lease", "lease: 100ms", refused, "too short"},
	{"kv_outage", "kv_outage: 5m", refused, "lease"},
	{"watchdog", "watchdog: /no/such/device", refused, "modprobe"},
	{"watchdog", "watchdog: /dev/null", refused, "not a watchdog"},
	{"nats.server", "nats: {server: 'nats://127.0.0.1:$FREE'}", refused, "second cluster"},
	{"ports.client", "ports: {client: $TAKEN}", boots, ""},
	{"ports.cluster", "ports: {cluster: $TAKEN}", boots, ""},
	{"servers", "servers: [node4@lxw, node5@lxw, node6@lxw]", boots, ""},
	{"arbiter", "arbiter: node4@lxw", boots, ""},
	{"rules", "rules: erlang\nservers: [node4@lxw]", boots, ""},
	{"addresses.NODE.client", "addresses: {$OTHERS, node3@lxw: {client: '127.0.0.1:$FREE', cluster: '$CLUSTER3'}}", boots, ""},
}

// withOneVoter is tried on a single voter, so that nobody dials the address.
var withOneVoter = []wrongValue{
	{"hosts.HOST", "hosts: {lxw: 192.0.2.1}", untried, "does not have the address 192.0.2.1"},
	{"hosts.HOST", "hosts: {lxw: 224.0.0.1}", refused, "no other machine can reach"},
	{"permissions.APP", "permissions: {nothing: false}", boots, ""},
	{"net_ticktime", "net_ticktime: 1s", boots, ""},
	{"replace_voter_after", "replace_voter_after: 1s", boots, ""},
	{"allow_exec", "allow_exec: true", boots, ""},
	{"application_env.APP.KEY", "application_env: {nothing: {key: 1}}", boots, ""},
	{"cookies.NODE.file", "cookies: {far@lxw: {file: /no/such/cookie, server: 'tls://127.0.0.1:$FREE'}}", boots, ""},
	{"cookies.NODE.server", "cookies: {far@lxw: {file: $DIR/cookie, server: 'tls://127.0.0.1:$TAKEN'}}", boots, ""},
	{"cookies.NODE.cluster", "cookies: {far@lxw: {file: $DIR/cookie, server: 'tls://127.0.0.1:$FREE', cluster: none}}", boots, ""},
	{"remote_apply", "remote_apply: false", boots, ""},
}

// withOwnNATS is tried on a server with several users. Only "stranger" has another account.
var withOwnNATS = []wrongValue{
	{"nats.server", "nats: {server: 'nats://node:pw@127.0.0.1:$FREE'}", refused, "no NATS server answers"},
	{"nats.server", "nats: {server: ['nats://node:pw@$NATS', 'nats://node:pw@127.0.0.1:$FREE']}", untried, "does not answer"},
	{"nats.server", "nats: {server: 'nats://stranger:pw@127.0.0.1:$FREE'}", refused, "second cluster"},
	{"nats.server", "nats: {server: 'nats://node:wrong@$NATS'}", refused, "does not accept"},
	{"nats.server", "nats: {server: 'nats://stranger:pw@$NATS'}", refused, "second cluster"},
	{"nats.server", "nats: {server: 'nats://reader:pw@$NATS'}", refused, "forbids"},
	{"nats.server", "nats: {server: ['nats://node:pw@$NATS', 'nats://node:pw@$EMPTY']}", refused, "second cluster"},
	{"nats.server", "nats:", refused, "second cluster"},
	{"nats.creds", "nats: {server: '$NATS', creds: /no/such/creds}", refused, "/no/such/creds"},
	{"nats.nkey", "nats: {server: '$NATS', nkey: $DIR/seed}", refused, "does not accept"},
	{"nats.tlsca", "nats: {server: 'nats://node:pw@$NATS', tlsca: /no/such/ca}", refused, "/no/such/ca"},
	{"nats.tlscert", "nats: {server: 'nats://node:pw@$NATS', tlscert: /no/such/cert, tlskey: $DIR/seed}", refused, "/no/such/cert"},
	{"nats.tlskey", "nats: {server: 'nats://node:pw@$NATS', tlscert: $DIR/seed, tlskey: /no/such/key}", refused, "/no/such/key"},
	{"nats.tlsfirst", "nats: {server: 'nats://node:pw@$NATS', tlsfirst: true}", refused, "does not accept"},
	{"nats.js_domain", "nats: {server: 'nats://node:pw@$NATS', js_domain: elsewhere}", refused, "records of this cluster"},
	{"nats.inbox_prefix", "nats: {server: 'nats://node:pw@$NATS', inbox_prefix: denied}", refused, "forbids"},
	{"nats.server", "nats: {server: 'nats://colleague:pw@$NATS'}", boots, ""},
}

func TestEachKeyHasAWrongValue(t *testing.T) {
	all := slices.Concat(withVoters, withOneVoter, withOwnNATS)
	for _, k := range config.Keys() {
		covers := func(c wrongValue) bool {
			return c.key == k.Path || c.key == "distributed" && strings.HasPrefix(k.Path, c.key)
		}
		name, _, _ := strings.Cut(k.Path, ".")
		if name == "apps" || name == "defaults" { // both have the keys of apps
			continue
		}
		if !slices.ContainsFunc(all, covers) {
			t.Errorf("the key %s has no case. If it can end or stall a boot, it needs a trial in manager/boot.go", k.Path)
		}
	}
}

// trialGround is a cluster whose nodes share one file.
type trialGround struct {
	*rig.Host
	base   string
	values map[string]string
	names  []string
	last   *rig.Process // the node that restarts
}

func newTrialGround(t *testing.T, names ...string) *trialGround {
	t.Parallel()
	g := &trialGround{Host: rig.NewHost(t), names: names}
	ports := port.Free(t, 2)
	taken, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", ports[0]))
	rig.Check(t, err)
	t.Cleanup(func() { _ = taken.Close() })
	g.values = map[string]string{"TAKEN": fmt.Sprint(ports[0]), "FREE": fmt.Sprint(ports[1]), "DIR": g.Dir}
	return g
}

// file returns the first file with other lines. A key without a value is removed.
func (g *trialGround) file(edit string) string {
	byKey := map[string]string{}
	for line := range strings.SplitSeq(g.base+"\n"+edit, "\n") {
		key, value, _ := strings.Cut(line, ":")
		if byKey[key] = line + "\n"; value == "" {
			delete(byKey, key)
		}
	}
	return os.Expand(strings.Join(slices.Sorted(maps.Values(byKey)), ""), func(name string) string { return g.values[name] })
}

func (g *trialGround) boot(names ...string) {
	g.T.Helper()
	for _, name := range names {
		g.last = g.Begin("node", "--sname", name, "--config", "cluster.yaml")
	}
	rig.AwaitStatus(g.T, "all nodes are up", func() (status.Document, error) {
		if g.last.Ended() {
			g.T.Fatalf("the node does not boot with:\n%s\n%s", g.Read("cluster.yaml"), g.last.Stderr())
		}
		return g.Status()
	}, func(doc status.Document) bool {
		return rig.IsReady(len(g.names))(doc) && doc.FindNode(g.lastName()).PID == g.last.Cmd.Process.Pid
	})
}

func (g *trialGround) lastName() node.Name { return node.Name(g.names[len(g.names)-1]) }

func (g *trialGround) try(base string, cases []wrongValue) {
	g.base = rig.LongLease + "hosts: {lxw: 127.0.0.1}\nremote_apply: true\napps: {web: {command: [lone], nodes: [node1@lxw]}}\n" + base
	g.Write("cluster.yaml", g.file(""))
	g.boot(g.names...)
	for _, c := range cases {
		before, next := g.Read("cluster.yaml"), g.file(c.lines)
		g.T.Logf("%s: %s", c.key, c.lines)
		file := g.Write("new.yaml", next)
		switch c.want {
		case refused:
			g.Fails(2, []string{c.says, "nothing was changed"}, "apply", file, "--yes", "--allow-untried")
		case untried:
			g.Fails(1, []string{c.says, "--allow-untried"}, "apply", file, "--yes")
			g.Must("apply", file, "--dry-run", "--allow-untried")
		case boots:
			g.Must("apply", file, "--yes")
			before = next
			g.last.Terminate()
			g.boot(string(g.lastName()))
		}
		if got := g.Read("cluster.yaml"); got != before {
			g.T.Fatalf("%s: the nodes have:\n%s", c.key, got)
		}
	}
}

func TestApplyRefusesWhatVotersCouldNotBoot(t *testing.T) {
	rig.Slow(t)
	g := newTrialGround(t, "node1@lxw", "node2@lxw", "node3@lxw")
	var entries []string
	for i, name := range g.names {
		at := port.Addrs(t, 2)
		g.values[fmt.Sprint("CLIENT", i+1)], g.values[fmt.Sprint("CLUSTER", i+1)] = at[0], at[1]
		entries = append(entries, fmt.Sprintf("%s: {client: '%s', cluster: '%s'}", name, at[0], at[1]))
	}
	g.values["OTHERS"] = strings.Join(entries[:2], ", ")
	g.try("servers: [node1@lxw, node2@lxw, node3@lxw]\naddresses: {$OTHERS, "+entries[2]+"}", withVoters)
}

func TestApplyRefusesWhatOneVoterCouldNotBoot(t *testing.T) {
	ports := port.Free(t, 2)
	newTrialGround(t, "node1@lxw").try(fmt.Sprintf("ports: {client: %d, cluster: %d}", ports[0], ports[1]), withOneVoter)
}

func TestApplyTriesNewSettingsForNATS(t *testing.T) {
	g := newTrialGround(t, "node1@lxw")
	const accounts = `jetstream {}
accounts {
  OWN {jetstream: enabled, users: [
    {user: node, password: pw, permissions: {subscribe: {deny: "denied.>"}}}, {user: colleague, password: pw},
    {user: reader, password: pw, permissions: {publish: {deny: "$KV.>"}}}]}
  OTHER {jetstream: enabled, users: [{user: stranger, password: pw}]}
}`
	for _, name := range []string{"NATS", "EMPTY"} {
		options, err := server.ProcessConfigFile(g.Write("nats.conf", accounts))
		rig.Check(t, err)
		g.values[name] = natstest.Start(t, options).Addr().String()
	}
	key, err := nkeys.CreateUser()
	rig.Check(t, err)
	seed, err := key.Seed()
	rig.Check(t, err)
	g.Write("seed", string(seed))
	g.try("nats: {server: 'nats://node:pw@$NATS'}", withOwnNATS)
}
