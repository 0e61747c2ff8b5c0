package manager

import (
	"errors"
	"fmt"
	"log"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/internal/app/applog"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// configured parses a YAML configuration.
func configured(t *testing.T, yaml string) *Config {
	t.Helper()
	cfg, err := config.Load(func(string) ([]byte, error) { return []byte(yaml), nil }, "cluster.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const threeNodes = `
sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 5s}
distributed:
  - {app: myapp, timeout: 5s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
hosts: {lxw: 127.0.0.1}
apps: {myapp: {command: [sleep, "1000"], args: {a: 1}, restart: {max: 2}}, here: {command: [cat]}}
permissions: {myapp: false}
`

func planned(t *testing.T, o Options, yaml string) plan {
	t.Helper()
	o.Config = configured(t, yaml)
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return n.plan
}

func TestStartupPlanOfAVoter(t *testing.T) {
	c := configured(t, threeNodes)
	p := planned(t, Options{Name: "node2@lxw"}, threeNodes)
	r := roster.New(roster.Settings{Self: "node2@lxw", Config: c, Guess: p.guess})
	if !r.Seated() || len(p.guess.Voters) != 3 || p.external {
		t.Errorf("voters %v", p.guess.Voters)
	}
	if want := []string{"tls://127.0.0.1:4223", "tls://127.0.0.1:4222", "tls://127.0.0.1:4224"}; !slices.Equal(r.URLs(), want) {
		t.Errorf("servers %v, want its own first: %v", r.URLs(), want)
	}
	if v := r.Peers(p.guess); len(v) != 3 || v[2] != (embedded.Peer{Name: "node3@lxw", ClusterAddr: "127.0.0.1:6224"}) {
		t.Errorf("voters of the server: %v", v)
	}
	if p.lease.TTL != policy.EmbeddedTTL {
		t.Errorf("lease %v", p.lease.TTL)
	}
}

func TestStartupPlanOfANonVoter(t *testing.T) {
	p := planned(t, Options{Name: "extra@lxw"}, threeNodes)
	if _, voter := p.guess.Seat("extra@lxw"); voter || len(p.guess.Seats) != 3 {
		t.Errorf("voters %v", p.guess.Seats)
	}
	if voter := planned(t, Options{Name: "node1@lxw"}, threeNodes); voter.spec.Digest != p.spec.Digest {
		t.Error("nodes with one configuration have different digests")
	}
	if other := planned(t, Options{Name: "node1@lxw", Settings: unstable.Settings{Cluster: "other"}}, threeNodes); other.spec.Digest == p.spec.Digest {
		t.Error("clusters of different names have one digest")
	}
}

func TestStartupPlanWithoutDistribution(t *testing.T) {
	p := planned(t, Options{Name: "solo@localhost"}, `apps: {here: {command: [cat]}}`)
	if _, voter := p.guess.Seat("solo@localhost"); !voter || len(p.guess.Seats) != 1 {
		t.Errorf("voters %v", p.guess.Seats)
	}
}

// Two voters are an error only if no cluster runs yet. Run finds that out.
func TestTwoVotersCantFoundACluster(t *testing.T) {
	p := planned(t, Options{Name: self}, "distributed:\n  - {app: a, timeout: 0s, nodes: [node1@lxw, node2@lxw]}\nhosts: {lxw: 127.0.0.1}")
	if exit := exitFor(p.noVoters, false); len(p.guess.Seats) != 0 || exit.Code != ExitConfig || !strings.Contains(exit.Reason, "cluster.yaml:") {
		t.Errorf("voters %v, exit %+v", p.guess.Seats, exit)
	}
}

func TestStartupPlanWithExternalNATS(t *testing.T) {
	p := planned(t, Options{Name: "node1@lxw", Settings: unstable.Settings{NATS: Access{Server: "nats://a:4222, nats://b:4222"}}}, threeNodes)
	if !p.external || len(p.guess.Seats) != 0 {
		t.Errorf("external %t, voters %v", p.external, p.guess.Seats)
	}
	if p.lease.TTL != policy.ExternalTTL {
		t.Errorf("lease %v", p.lease.TTL)
	}
}

// A node takes its listen address from its flags, or else from the configuration. With neither, it
// listens on all interfaces. Other nodes always dial the configured address.
func TestListenAddressComesFromFlagsThenConfig(t *testing.T) {
	one := func(host, more string) string {
		return fmt.Sprintf("distributed: [{app: a, timeout: 0s, nodes: [n@%s]}]\n%s", host, more)
	}
	for _, c := range []struct {
		what, host, more         string
		listen, clusterListen    string
		client, cluster          string // addresses that the node listens on
		dialClient, dialClusters string // addresses that the node advertises to other nodes
	}{
		{"nothing told", "localhost", "", "", "",
			"0.0.0.0:4222", "0.0.0.0:6222", "localhost:4222", "localhost:6222"},
		{"nothing told, a long name that is IPv6", "localhost", "hosts: {localhost: \"::1\"}", "", "",
			"[::1]:4222", "[::1]:6222", "[::1]:4222", "[::1]:6222"},
		{"its host", "h", "hosts: {h: 127.0.0.9}", "", "",
			"127.0.0.9:4222", "127.0.0.9:6222", "127.0.0.9:4222", "127.0.0.9:6222"},
		{"its addresses", "h", `addresses: {n@h: {client: "127.0.0.9:1", cluster: "127.0.0.9:2"}}` + "\nhosts: {h: 127.0.0.8}", "", "",
			"127.0.0.9:1", "127.0.0.9:2", "127.0.0.9:1", "127.0.0.9:2"},
		{"one of its addresses", "localhost", `addresses: {n@localhost: {client: "127.0.0.9:1"}}`, "", "",
			"127.0.0.9:1", "0.0.0.0:6222", "127.0.0.9:1", "localhost:6222"},
		{"another node's addresses", "localhost", `addresses: {m@localhost: {client: "127.0.0.9:1", cluster: "127.0.0.9:2"}}`, "", "",
			"0.0.0.0:4223", "0.0.0.0:6223", "localhost:4223", "localhost:6223"},
		{"flags", "h", "hosts: {h: 127.0.0.9}", "10.0.0.1:7", "10.0.0.1:8",
			"10.0.0.1:7", "10.0.0.1:8", "127.0.0.9:4222", "127.0.0.9:6222"},
		{"one flag", "localhost", "", "", "10.0.0.1:8",
			"0.0.0.0:4222", "10.0.0.1:8", "localhost:4222", "localhost:6222"},
		{"other bases", "h", "hosts: {h: 127.0.0.9}\nports: {client: 5000, cluster: 7000}", "", "",
			"127.0.0.9:5000", "127.0.0.9:7000", "127.0.0.9:5000", "127.0.0.9:7000"},
	} {
		o := Options{Name: "n@" + c.host, Settings: unstable.Settings{Listen: c.listen, ClusterListen: c.clusterListen}, Config: configured(t, one(c.host, c.more))}
		r := roster.New(roster.Settings{Self: NodeName(o.Name), Config: o.Config, Listen: o.Listen, ClusterListen: o.ClusterListen})
		s := r.ServerOptions(planned(t, o, one(c.host, c.more)).guess.Seats[0])
		if s.ClientListen != c.client || s.ClusterListen != c.cluster {
			t.Errorf("%s: binds %s and %s, want %s and %s", c.what, s.ClientListen, s.ClusterListen, c.client, c.cluster)
		}
		if s.ClientAdvertise != c.dialClient || s.ClusterAdvertise != c.dialClusters {
			t.Errorf("%s: is dialled at %s and %s, want %s and %s", c.what, s.ClientAdvertise, s.ClusterAdvertise, c.dialClient, c.dialClusters)
		}
		host, _, _ := strings.Cut(c.dialClient, ":")
		if !strings.HasPrefix(c.dialClient, "[") && !slices.Contains(s.Hosts, host) {
			t.Errorf("%s: its certificate is for %v", c.what, s.Hosts)
		}
	}
}

func TestWildcardAddressMatchesTheIPVersion(t *testing.T) {
	for addr, want := range map[string]string{
		"10.0.0.1:1":            "0.0.0.0:1",
		"[2001:db8::1]:1":       "[::]:1",
		"no-such.invalid:1":     "0.0.0.0:1",
		"without a port at all": "without a port at all",
	} {
		if got := unstable.OnAllInterfaces(addr); got != want {
			t.Errorf("%s: %s, want %s", addr, got, want)
		}
	}
}

// New reports invalid options before the node starts. An error in a configuration file includes the
// position in that file.
func TestInvalidOptionsAreRefusedBeforeStart(t *testing.T) {
	for _, c := range []struct {
		what string
		opts Options
		yaml string
		is   error
		want string
	}{
		{"no configuration", Options{Name: self}, "", ErrOptions, "no configuration"},
		{"no name", Options{}, threeNodes, ErrOptions, ""},
		{"a name without host", Options{Name: "node1"}, threeNodes, ErrOptions, "node1"},
		{"cluster name", Options{Name: self, Settings: unstable.Settings{Cluster: "a b"}}, threeNodes, ErrOptions, "a b"},
		{"long name in a short cluster", Options{Name: "n@a.b"}, threeNodes, ErrConfig, "cluster.yaml:4:39"},
		{"hidden and distributed", Options{Name: self, Settings: unstable.Settings{Hidden: true}}, threeNodes, ErrConfig, "cluster.yaml:"},
		{"lease", Options{Name: self}, threeNodes + "lease: 500ms\n", ErrConfig, "cluster.yaml:8:8"},
		{"external without URL", Options{Name: self, Settings: unstable.Settings{NATS: Access{Server: " , "}}}, threeNodes, ErrOptions, "no server URL"},
		{"credentials", Options{Name: self, Settings: unstable.Settings{NATS: Access{Server: "nats://a", Creds: filepath.Join(t.TempDir(), "none")}}}, threeNodes, ErrOptions, "credentials file"},
	} {
		if c.yaml != "" {
			c.opts.Config = configured(t, c.yaml)
		}
		n, err := New(c.opts)
		if !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.want) || n != nil {
			t.Errorf("%s: %v, want %v with %q", c.what, err, c.is, c.want)
		}
	}
}

func TestAppsGetTheirSettingsAndRunners(t *testing.T) {
	o := Options{
		Name: self, Config: configured(t, threeNodes), Start: []StartRequest{{App: "here", Type: Permanent}, {App: "myapp"}},
		Apps: map[string]func() Application{"here": nil},
	}
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	configs := n.opts.definitions().Configs()
	here, dist := configs[0], configs[1]
	if here.Spec != nil || !here.Defined || here.Denied || here.Type != Permanent || !here.Start {
		t.Errorf("local app: %+v", here)
	}
	if dist.Spec == nil || !dist.Defined || !dist.Denied || dist.Type != Temporary || !dist.Start || dist.Restart.Max != 2 {
		t.Errorf("distributed app: %+v", dist)
	}
	g, err := guard.Start(guard.Settings{Shared: true, Dir: t.TempDir(), ID: "run", Lease: n.plan.lease, Log: n.log})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	dirs, err := apps.OpenDirs(n.opts.definitions(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	all := apps.New("", workload.Host{Guard: g, Log: n.log, Logs: &applog.Logs{Dir: t.TempDir(), Logger: n.log}}, dirs, n.opts.definitions())
	defer all.Close()
	_, defs := all.First()
	for name, want := range map[policy.App]bool{"myapp": true, "here": true, "other": false} {
		if _, ok := defs.Runners[name]; ok != want {
			t.Errorf("runner of %s: %t", name, ok)
		}
	}
}

func TestDefaultDataDir(t *testing.T) {
	t.Setenv("HOME", "/home/u")
	for state, want := range map[string]string{"/state": "/state/regent/", "relative": "/home/u/.local/state/regent/"} {
		t.Setenv("XDG_STATE_HOME", state)
		if got := nodeWith(t, threeNodes).opts.DataDir; got != want+self {
			t.Errorf("with XDG_STATE_HOME=%s: %s", state, got)
		}
	}
}

func TestNodeWithoutALoggerUsesTheDefault(t *testing.T) {
	var text strings.Builder
	defer log.SetFlags(log.Flags()) // slog.SetDefault changes package log too
	defer log.SetOutput(log.Writer())
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&text, nil)))
	n, err := New(Options{Name: "extra@lxw", Config: configured(t, threeNodes)})
	if err != nil {
		t.Fatal(err)
	}
	if n.logQueue.Flush(); !strings.Contains(text.String(), "extra@lxw is in the list of no app") {
		t.Errorf("the default logger got %q", &text)
	}
}
