package arch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// folder says what one folder is for and which other folders it may import. A
// pattern that ends in "/..." means everything below, as in the go command.
type folder struct {
	path string
	does string
	may  []string
}

// folders lists the project's folders, lowest layer first. A folder may import
// only folders that come earlier in the list. If two rows match a path, the
// longer pattern wins.
var folders = []folder{
	{"internal/...", "helps, and knows nothing of regent", nil},
	{"policy/...", "decides: everything in it is pure", nil},
	{"bus/...", "talks: nodes, apps and people exchange messages over NATS", []string{"policy/..."}},
	{"kv", "remembers: records and history in JetStream", []string{"policy/..."}},
	{"embedded/...", "serves: a NATS server inside the binary", []string{"policy/node", "bus/cred"}},

	{"manager/remote", "reads a cluster and gives it commands, as a client", []string{"policy/...", "bus/...", "kv"}},
	{"manager/web", "serves the page in the browser, and a node's metrics", []string{"policy/...", "bus/service", "kv", "manager/remote"}},
	{"manager/notify", "sends incidents or events to a webhook or a command", []string{"policy/...", "bus", "kv", "manager/remote"}},

	{samehost, "knows the processes of this host", []string{"policy/..."}},
	{app + "pause", "lets an instance stand still for a copy", nil},
	{app + "lacks", "keeps all that a machine lacks for an app in one error", nil},
	{app + "late", "ends a Go program whose function has not returned in time", nil},
	{app + "run", "starts, stops and kills apps", []string{"policy/...", "bus/proc", app + "pause"}},
	{app + "applog", "keeps the output of apps", []string{"policy/..."}},
	{app + "handover", "carries the state of an app to its next owner", []string{"policy/..."}},
	{app + "jobs", "runs scheduled apps when they are due", []string{"policy/...", "kv", app + "run"}},

	{resource + "etc", "finds the files that hold the settings of a service", []string{"policy/..."}},
	{resource + "unitnote", "keeps on the disk where the data of each unit is", []string{"policy/..."}},
	{resource + "systemd", "has the connection to systemd, and the gates and tripwires of units and projects", []string{resource + "unitnote", samehost}},
	{resource + "compose", "runs a Docker Compose project as an app", []string{"policy/...", resource + "systemd", app + "lacks", samehost}},
	{resource + "unit", "runs a systemd service as an app", []string{"policy/...", resource + "etc", resource + "systemd", app + "lacks", samehost}},
	{resource + "floatingip", "holds the addresses that move with an app", []string{"policy", "policy/config", app + "run", app + "lacks", samehost}},
	{resource + "mount", "holds the disks that move with an app", []string{"policy/...", app + "run", app + "lacks", samehost}},
	{app + "osproc", "runs a process: a command, or the stand-in of a unit or a project", []string{"policy/...", app + "run", app + "pause", resource + "systemd", resource + "unit", resource + "compose", samehost}},

	{storage + "/stream", "carries encrypted byte streams between nodes, through NATS", []string{"policy/...", "bus", "bus/cred"}},
	{storage + "/dircopy", "copies directories with rsync, all or nothing", []string{"policy/...", samehost}},
	{storage, "stamps the data of apps, and keeps the standbys' copies of it", []string{"policy/...", "kv", app + "run", storage + "/..."}},
	{"manager/local", "looks at the units, projects and backups of this machine", []string{"policy/...", resource + "...", storage}},

	{node + "agent", "runs the protocol's state machine", []string{"policy/...", app + "run"}},
	{node + "migrate", "continues with the data of the first release", []string{"policy", "kv", node + "agent"}},
	{node + "datadir", "keeps a node's data directory", []string{"policy/...", "embedded", node + "agent"}},
	{node + "roster", "knows who the voters are", []string{"policy/...", "bus/...", "embedded", node + "agent", node + "datadir"}},
	{node + "link", "connects a node to NATS and to the store", []string{"policy/...", "bus/...", "kv", "embedded", node + "agent", node + "migrate", node + "roster"}},
	{node + "keys", "knows who may log in", []string{"policy/...", "bus/...", "kv", "embedded", app + "run", app + "osproc", node + "datadir", node + "link", samehost}},
	{node + "voter", "runs the server of a voter, repairs its copy, and changes the voters", []string{"policy/...", "bus/...", "kv", "embedded", node + "..."}},

	{fence + "watchdog", "examines a watchdog device without turning it on", nil},
	{fence + "cutoff", "finds out whether frozen apps could harm their successors", []string{"policy/..."}},
	{fence + "warden", "is the second process of a node", []string{"policy/...", fence + "watchdog", samehost}},
	{fence + "wardenconn", "connects a warden to the store", []string{"policy/...", "bus/...", "kv"}},
	{fence + "guard", "ends the apps of a node that is killed or hangs", []string{"policy/...", "bus/...", "kv", fence + "...", app + "osproc", node + "datadir", resource + "floatingip", resource + "mount", samehost}},

	{app + "workload", "says what an app consists of, and whether it could start here", []string{"policy/...", app + "...", resource + "...", node + "keys", fence + "guard", storage, samehost}},
	{app + "apps", "makes the runners of apps, and reloads them", []string{"policy/...", "bus/...", "manager/local", app + "...", resource + "...", node + "agent", node + "datadir", node + "roster", node + "keys", fence + "guard", storage, samehost}},
	{app + "standbys", "finds out whether a failover would work", []string{"policy/...", "bus/service", "kv", app + "workload", app + "apps", node + "agent", storage}},

	{"manager/singleton/...", "runs one function or command at a time, without a node", []string{"policy/...", "bus/...", "kv", app + "run", app + "late", fence + "wardenconn", samehost}},
	{"manager/unstable", "has what only regent's own commands need of a node", []string{"policy/...", "bus/...", "kv", "manager/web", app + "apps", app + "workload", node + "keys", node + "roster"}},
	{"manager", "runs a node: joins all of the above", []string{"policy/...", "bus/...", "kv", "embedded", "manager/..."}},
	{"manager/managertest", "runs a cluster inside the tests of users", []string{"policy/...", "bus/cred", "manager/..."}},
	{"manager/peer", "runs the node of a Go program, inside it or in a child process", []string{"policy/...", "bus/...", "manager", "manager/unstable", app + "run", app + "late", node + "keys", samehost}},
	{".", "is the front door for Go programs: wraps manager", []string{"policy/...", "bus/cred", "manager", "manager/peer", "manager/singleton/replica", "manager/unstable"}},
	{"cmd/regent/...", "faces people", []string{"policy/...", "bus/...", "kv", "embedded", "manager/..."}},
	{"packaging", "makes the packages", nil},
}

// The subjects below manager/internal.
const (
	app      = "manager/internal/app/"
	fence    = "manager/internal/fence/"
	node     = "manager/internal/node/"
	resource = "manager/internal/resource/"
	storage  = "manager/internal/storage"
)

const samehost = "manager/local/samehost"

// testCode is no part of the product.
var testCode = []string{"tests/..."}

// libraries lists where each library may be used. Other libraries may be used only in tests.
var libraries = map[string][]string{
	"charm.land/bubbletea/v2":                  {"cmd/regent/internal/top"},
	"github.com/charmbracelet/x/ansi":          {"cmd/regent/internal/top"},
	"github.com/adhocore/gronx":                {"policy/job/calendar"},
	"go.yaml.in/yaml/v4":                       {"policy/config/tree", "manager/internal/resource/compose"},
	"github.com/coreos/go-systemd/v22/dbus":    {"manager/internal/resource/systemd", "manager/internal/resource/unit", "manager/internal/resource/compose"},
	"github.com/godbus/dbus/v5":                {"manager/internal/resource/systemd"},
	"github.com/google/uuid":                   {"kv", "manager/...", "cmd/regent"},
	"golang.org/x/sync/singleflight":           {"manager/singleton/campaign", "manager/internal/resource/mount", app + "apps", "internal/host/procinfo"},
	"golang.org/x/sync/errgroup":               {"kv", "manager/internal/resource/floatingip", "manager/internal/resource/unit"},
	"github.com/klauspost/compress/s2":         {natsd + "/..."},
	"github.com/minio/highwayhash":             {natsd + "/...", storage + "/dircopy"},
	"github.com/nats-io/nats.go/...":           {".", "bus/...", "kv", "embedded", node + "migrate", node + "link", node + "keys", node + "voter", node + "roster", app + "apps", app + "handover", app + "standbys", fence + "guard", fence + "wardenconn", storage + "/...", "manager/remote", "manager/singleton/...", "cmd/regent/..."},
	"github.com/nats-io/nats-server/v2/server": {"embedded", natsd},
	"github.com/nats-io/jwt/v2":                {"bus/cred", "embedded"},
	"github.com/nats-io/nkeys":                 {"bus/cred"},
	"github.com/prometheus/client_golang/...":  {"manager/web"},
	"github.com/spf13/...":                     {"cmd/regent"},
	"github.com/synadia-io/orbit.go/...":       {"cmd/regent", "kv"},
	"golang.org/x/crypto/argon2":               {"bus/cred"},
	"golang.org/x/net/proxy":                   {"bus"},
	"golang.org/x/sys/unix":                    {"internal/host/...", samehost, app + "osproc", app + "applog", fence + "warden", fence + "watchdog", "manager/singleton/foreground", "manager/internal/storage", "manager/internal/storage/dircopy", "manager/internal/resource/systemd", "manager/internal/resource/unit", "manager/internal/resource/compose", "manager/internal/resource/floatingip", "manager/internal/resource/mount", "manager/internal/node/link", "manager/peer", "cmd/regent/..."},
	"golang.org/x/time/rate":                   {"manager/internal/storage"},
	"golang.org/x/text/...":                    {"policy/config/tree"},
	"golang.org/x/term":                        {"cmd/regent"},

	"github.com/google/nftables/...": {"manager/internal/resource/floatingip"},
	"github.com/mdlayher/netlink":    {"manager/internal/resource/floatingip"},
	"github.com/vishvananda/netlink": {"manager/internal/node/link", "manager/internal/resource/compose", "manager/internal/resource/floatingip", "manager/internal/fence/cutoff"},
	"github.com/vishvananda/netns":   {"manager/internal/fence/cutoff"},
	"github.com/prometheus/procfs":   {"internal/host/procinfo"},
	"golang.org/x/net/icmp":          {"manager/internal/fence/cutoff"},
	"golang.org/x/net/ipv4":          {"manager/internal/fence/cutoff"},
	"golang.org/x/net/ipv6":          {"manager/internal/fence/cutoff"},

	"github.com/google/go-containerregistry/...": {"packaging"},
	"github.com/goreleaser/nfpm/v2/...":          {"packaging"},
}

// matches reports whether a path fits a pattern.
func matches(pattern, path string) bool {
	tree, all := strings.CutSuffix(pattern, "/...")
	return path == tree || all && strings.HasPrefix(path, tree+"/")
}

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return matches(p, path) })
}

// folderOf returns the entry of folders that covers pkg, or nil.
func folderOf(pkg string) *folder {
	var best *folder
	for i := range folders {
		if f := &folders[i]; matches(f.path, pkg) && (best == nil || len(f.path) > len(best.path)) {
			best = f
		}
	}
	return best
}

// local returns the path of a package below the root of this module. ok is false for packages of
// other modules.
func local(imported string) (string, bool) {
	return strings.CutPrefix(imported, module+"/")
}

// standard reports whether a package belongs to the standard library.
func standard(imported string) bool {
	first, _, _ := strings.Cut(imported, "/")
	return !strings.Contains(first, ".")
}

// isBasic reports whether a package may use one of ours like the standard library. policy needs it to be pure.
func isBasic(ours, pkg string) bool {
	if matches("policy/...", pkg) {
		return matchesAny(pure, ours) || matchesAny(seemsPure, ours)
	}
	return matches("internal/...", ours)
}

// refusal returns why a package may not import another one, or "" if it may.
func refusal(pkg, imported string) string {
	if standard(imported) {
		return ""
	}
	if ours, ok := local(imported); ok {
		f := folderOf(pkg)
		if matches(f.path, ours) || matchesAny(f.may, ours) || isBasic(ours, pkg) {
			return ""
		}
		return fmt.Sprintf("%s %s; of our folders it may import %q (see folders in tests/arch/imports_test.go)", f.path, f.does, f.may)
	}
	for library, where := range libraries {
		if matches(library, imported) {
			if matchesAny(where, pkg) {
				return ""
			}
			return "only these may: " + strings.Join(where, ", ")
		}
	}
	return "the library is not in the list"
}

// Every import in the program must be allowed by the tables in this file.
func TestImportsFollowTheLayout(t *testing.T) {
	found := map[string]bool{}
	for _, f := range loaded(t).files {
		if f.test || matchesAny(testCode, f.pkg) || matches("examples/...", f.pkg) {
			continue
		}
		row := folderOf(f.pkg)
		if row == nil {
			t.Errorf("%s is in a folder that the layout does not have", f.path)
			continue
		}
		found[row.path] = true
		for _, imported := range f.imports() {
			if why := refusal(f.pkg, imported); why != "" {
				t.Errorf("%s may not import %s: %s", f.path, imported, why)
			}
		}
	}
	for _, f := range folders {
		if !found[f.path] {
			t.Errorf("the layout has %s, but there is no such folder", f.path)
		}
	}
}

// TestPolicyTestsNeedNoNATS checks that the tests of policy need no server.
func TestPolicyTestsNeedNoNATS(t *testing.T) {
	for _, f := range loaded(t).files {
		if !f.test || !matches("policy/...", f.pkg) {
			continue
		}
		for _, imported := range f.imports() {
			ours, _ := local(imported)
			if strings.Contains(imported, "nats-io") || matchesAny([]string{"bus/...", "kv", "embedded", "manager/..."}, ours) {
				t.Errorf("%s imports %s", f.path, imported)
			}
		}
	}
}

// A row of the folders table may import only earlier rows.
func TestFoldersMayImportOnlyLowerLayers(t *testing.T) {
	for i, f := range folders {
		for _, may := range f.may {
			above := slices.ContainsFunc(folders[:i], func(o folder) bool {
				return matches(o.path, strings.TrimSuffix(may, "/...")) || matches(may, strings.TrimSuffix(o.path, "/..."))
			})
			if !above {
				t.Errorf("%s may import %s, which does not stand above it", f.path, may)
			}
		}
	}
}

func TestForbiddenImportsAreDetected(t *testing.T) {
	for _, c := range []struct{ pkg, imported string }{
		{"policy", module + "/bus"},
		{"policy/machine", module + "/internal/async"},
		{"internal/async", module + "/policy"},
		{"policy/machine", module + "/kv"},
		{"policy/appdata", module + "/internal/host/disk"},
		{"embedded", module + "/policy/appdata"},
		{"bus", module + "/kv"},
		{"kv", module + "/bus"},
		{"embedded", module + "/bus"},
		{"manager/internal/node/agent", module + "/bus"},
		{"manager/internal/app/osproc", module + "/manager"},
		{"manager/internal/resource/unit", module + "/manager/internal/resource/compose"},
		{"manager/internal/resource/compose", module + "/manager/internal/resource/unit"},
		{"manager/local/samehost", module + "/manager/internal/resource/systemd"},
		{"manager/singleton", module + "/embedded"},
		{"manager/internal/fence/wardenconn", module + "/embedded"},
		{"manager", module + "/cmd/regent"},
		{"manager", module + "/tests/kit/kvtest"},
		{"manager/internal/node/agent", "github.com/nats-io/nats.go"},
		{"manager", "github.com/nats-io/nats-server/v2/server"},
		{"policy/machine", "github.com/google/uuid"},
		{"kv", "example.org/unknown"},
	} {
		if refusal(c.pkg, c.imported) == "" {
			t.Errorf("%s may import %s", c.pkg, c.imported)
		}
	}
}
