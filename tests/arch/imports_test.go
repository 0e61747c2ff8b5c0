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
	{"internal/slew", "says how wrong a clock can be while a time service corrects it; pure", nil},
	{"internal/calendar", "says when a line of a crontab is due; pure", nil},
	{"policy/...", "decides: everything in it is pure", []string{"internal/calendar", "internal/slew"}},
	{"internal/async", "has patterns of goroutines and channels", nil},
	{"internal/disk", "writes files so that they survive a crash", nil},
	{"internal/journal", "formats a log for systemd's journal", nil},
	{"internal/listener", "frees the port of a listener at once", nil},
	{"internal/procinfo", "knows the processes of this machine, from /proc", nil},
	{"internal/resolve", "looks host names up, and remembers their addresses", nil},
	{"internal/relay", "leads the apps of a node to the NATS server that the node uses", []string{"internal/resolve"}},
	{"internal/unitnote", "keeps on the disk where the data of each unit is", []string{"policy/..."}},
	{"internal/virtualtime", "lets a test replace the clock of leases and the network of a command", nil},
	{"bus/...", "talks: nodes, apps and people exchange messages over NATS", []string{"policy/...", "internal/resolve"}},
	{"internal/opinion", "asks other nodes if the first one lacks the store", []string{"policy/...", "bus/service"}},
	{"kv", "remembers: records and history in JetStream", []string{"policy/..."}},
	{"embedded/...", "serves: a NATS server inside the binary", []string{"policy/node", "bus/cred", "internal/resolve", "internal/relay"}},
	{"manager/internal/firstprocess", "keeps a program from being process 1 of a container", nil},
	{"manager/internal/leaseclock", "measures leases with a clock that no time service changes", []string{"internal/virtualtime"}},
	{"manager/internal/pause", "lets an instance stand still for a copy", nil},
	{"manager/internal/watchdog", "examines a watchdog device without turning it on", nil},
	{"manager/run/...", "starts and ends apps, and proves that processes are gone", []string{"policy/...", "bus/proc", "manager/internal/leaseclock", "manager/internal/watchdog", "manager/internal/pause"}},
	{"manager/internal/halfopen", "probes a port without a connection that the server sees", nil},
	{"manager/internal/lacks", "keeps all that a machine lacks for an app in one error", nil},
	{"manager/internal/etc", "finds the files that hold the settings of a service", []string{"policy/..."}},
	{"manager/internal/systemd", "has the connection to systemd, and the gates and tethers of units and projects", []string{"internal/unitnote", "manager/run/samehost"}},
	{"manager/internal/compose", "runs a Docker Compose project as an app", []string{"policy/...", "manager/run/samehost", "manager/internal/systemd", "manager/internal/lacks"}},
	{"manager/internal/unit", "runs a systemd service as an app", []string{"policy/...", "manager/internal/etc", "manager/run/samehost", "manager/internal/systemd", "manager/internal/lacks"}},
	{"manager/run/osproc", "runs a process: a command, or the stand-in of a unit or a project", []string{"internal/unitnote", "policy/...", "manager/run/...", "manager/internal/leaseclock", "manager/internal/systemd", "manager/internal/unit", "manager/internal/compose", "manager/internal/pause"}},
	{"manager/agent", "runs the protocol's state machine", []string{"policy/...", "manager/run"}},
	{"manager/remote", "reads a cluster and gives it commands, as a client", []string{"policy/...", "internal/opinion", "bus/...", "kv"}},
	{"manager/web", "serves the page in the browser, and a node's metrics", []string{"policy/...", "bus/service", "kv", "manager/remote"}},
	{"manager/notify", "sends events to a webhook or a command", []string{"policy/...", "bus", "kv", "manager/remote"}},
	{"manager/internal/wardenconn", "connects a warden to the store", []string{"policy/...", "bus/...", "kv"}},
	{"manager/singleton/...", "runs one function or command at a time, without a node", []string{"manager/internal/firstprocess", "policy/...", "bus/...", "kv", "manager/run/...", "manager/internal/leaseclock", "manager/internal/wardenconn"}},
	{"manager/internal/firstrelease", "continues with the data of the first release", []string{"policy", "kv", "manager/agent"}},
	{"manager/internal/storage/internal/stream", "carries encrypted byte streams between nodes, through NATS", []string{"policy/...", "bus", "bus/cred"}},
	{"manager/internal/handover", "carries the state of an app to its next owner", []string{"policy/..."}},
	{"manager/internal/jobs", "runs scheduled apps when they are due", []string{"policy/...", "internal/calendar", "kv", "manager/run"}},
	{"manager/internal/storage/internal/dircopy", "copies directories with rsync, all or nothing", []string{"policy/...", "manager/run/samehost"}},
	{"manager/internal/datadir", "keeps a node's data directory", []string{"policy/...", "embedded", "manager/agent", "manager/run/private"}},
	{"manager/internal/roster", "knows who the voters are", []string{"policy/...", "internal/resolve", "bus/...", "embedded", "manager/agent", "manager/internal/datadir"}},
	{"manager/internal/link", "connects a node to NATS and to the store", []string{"policy/...", "internal/resolve", "bus/...", "kv", "embedded", "manager/agent", "manager/internal/firstrelease", "manager/internal/roster"}},
	{"manager/internal/keys", "knows who may log in", []string{"policy/...", "internal/relay", "bus/...", "kv", "embedded", "manager/run/...", "manager/internal/datadir", "manager/internal/link"}},
	{"manager/internal/voter", "runs the server of a voter, repairs its copy, and changes the voters", []string{"policy/...", "bus/...", "kv", "embedded", "manager/agent", "manager/internal/datadir", "manager/internal/roster", "manager/internal/link", "manager/internal/keys"}},
	{"manager/internal/cutoff", "finds out whether frozen apps could harm their successors", []string{"policy/...", "manager/internal/halfopen"}},
	{"manager/internal/floatingip", "holds the addresses that move with an app", []string{"policy", "policy/config", "manager/run/...", "manager/internal/lacks"}},
	{"manager/internal/mount", "holds the disks that move with an app", []string{"policy/...", "manager/run/...", "manager/internal/leaseclock", "manager/internal/lacks"}},
	{"manager/internal/guard", "ends the apps of a node that is killed or hangs", []string{"manager/internal/firstprocess", "policy/...", "bus/...", "kv", "manager/run/...", "manager/internal/wardenconn", "manager/internal/datadir", "manager/internal/floatingip", "manager/internal/mount"}},
	{"manager/internal/storage", "stamps the data of apps, and keeps the standbys' copies of it", []string{"policy/...", "kv", "manager/run", "manager/internal/storage/internal/..."}},
	{"manager/internal/workload", "says what an app consists of, and whether it could start here", []string{"policy/...", "manager/internal/etc", "manager/run/...", "manager/internal/unit", "manager/internal/compose", "manager/internal/keys", "manager/internal/floatingip", "manager/internal/mount", "manager/internal/guard", "manager/internal/storage", "manager/internal/lacks", "manager/internal/pause"}},
	{"manager/internal/apps", "makes the runners of apps, and reloads them", []string{"internal/unitnote", "policy/...", "bus/...", "manager/run/...", "manager/agent", "manager/internal/handover", "manager/internal/datadir", "manager/internal/roster", "manager/internal/keys", "manager/internal/floatingip", "manager/internal/mount", "manager/internal/guard", "manager/internal/workload", "manager/internal/systemd", "manager/internal/unit", "manager/internal/storage", "manager/internal/lacks"}},
	{"manager/internal/standbys", "finds out whether a failover would work", []string{"policy/...", "bus/service", "kv", "manager/agent", "manager/internal/storage", "manager/internal/workload", "manager/internal/apps", "manager/internal/halfopen"}},
	{"manager/proc", "forwards to bus/proc, for old programs", []string{"policy/...", "bus/proc"}},
	{"manager", "runs a node: joins all of the above", []string{"policy/...", "internal/relay", "bus/...", "kv", "embedded", "manager/...", "internal/resolve"}},
	{"manager/managertest", "runs a cluster inside the tests of users", []string{"policy/...", "bus/cred", "manager/...", "internal/resolve"}},
	{".", "is the front door for Go programs: wraps manager", []string{"policy/...", "bus/cred", "manager"}},
	{"cmd/regent/...", "faces people", []string{"internal/unitnote", "policy/...", "internal/opinion", "bus/...", "kv", "embedded", "manager/...", "internal/resolve", "internal/virtualtime"}},
	{"packaging", "makes the packages", nil},
}

// testCode is no part of the product. Go lets only the suites import tests/internal, so what the tests of the
// product's own packages need too is in internal/testkit.
var testCode = []string{"tests/...", "internal/testkit/..."}

// basics are like the standard library: every folder except policy may import them.
var basics = []string{"internal/async", "internal/calendar", "internal/disk", "internal/journal", "internal/listener", "internal/procinfo", "internal/slew"}

// libraries lists where each library may be used. Other libraries may be used only in tests.
var libraries = map[string][]string{
	"charm.land/bubbletea/v2":                  {"cmd/regent/top"},
	"github.com/charmbracelet/x/ansi":          {"cmd/regent/top"},
	"github.com/adhocore/gronx":                {"internal/calendar"},
	"go.yaml.in/yaml/v4":                       {"policy/config/tree", "manager/internal/compose"},
	"github.com/coreos/go-systemd/v22/dbus":    {"manager/internal/systemd", "manager/internal/unit", "manager/internal/compose"},
	"github.com/godbus/dbus/v5":                {"manager/internal/systemd"},
	"github.com/google/uuid":                   {"kv", "manager/...", "cmd/regent"},
	"golang.org/x/sync/singleflight":           {"manager/internal/mount", "internal/procinfo"},
	"golang.org/x/sync/errgroup":               {"kv", "manager/internal/floatingip", "manager/internal/unit"},
	"github.com/klauspost/compress/s2":         {natsd + "/..."},
	"github.com/minio/highwayhash":             {natsd + "/..."},
	"github.com/nats-io/nats.go/...":           {".", "bus/...", "kv", "embedded", "manager/internal/...", "manager/remote", "manager/singleton/...", "cmd/regent/..."},
	"github.com/nats-io/nats-server/v2/server": {"embedded", natsd},
	"github.com/nats-io/jwt/v2":                {"bus/cred", "embedded"},
	"github.com/nats-io/nkeys":                 {"bus/cred"},
	"github.com/prometheus/client_golang/...":  {"manager/web"},
	"github.com/spf13/...":                     {"cmd/regent"},
	"github.com/synadia-io/orbit.go/...":       {"cmd/regent", "kv"},
	"golang.org/x/crypto/argon2":               {"bus/cred"},
	"golang.org/x/net/proxy":                   {"bus"},
	"golang.org/x/sys/unix":                    {"manager/run/...", "manager/internal/watchdog", "manager/internal/firstprocess", "internal/procinfo", "manager/internal/storage", "manager/internal/storage/internal/dircopy", "manager/internal/systemd", "manager/internal/unit", "manager/internal/compose", "manager/internal/floatingip", "manager/internal/mount", "manager/internal/leaseclock", "manager/internal/link", "cmd/regent/..."},
	"golang.org/x/time/rate":                   {"manager/internal/storage"},
	"golang.org/x/term":                        {"cmd/regent"},

	"github.com/google/nftables/...": {"manager/internal/floatingip"},
	"github.com/mdlayher/netlink":    {"manager/internal/floatingip"},
	"github.com/vishvananda/netlink": {"manager/internal/link", "manager/internal/compose", "manager/internal/floatingip", "manager/internal/cutoff"},
	"github.com/vishvananda/netns":   {"manager/internal/cutoff"},
	"github.com/prometheus/procfs":   {"internal/procinfo"},
	"golang.org/x/net/icmp":          {"manager/internal/cutoff"},
	"golang.org/x/net/ipv4":          {"manager/internal/cutoff"},
	"golang.org/x/net/ipv6":          {"manager/internal/cutoff"},

	"github.com/google/go-containerregistry/...": {"packaging"},
	"github.com/goreleaser/nfpm/v2/...":          {"packaging"},
}

// matches reports whether a path fits a pattern. The packages in internal/policy count as parts of policy: they are
// outside of it only so that all our packages can import them, and no other program.
func matches(pattern, path string) bool {
	if strings.HasPrefix(path, "internal/policy/") {
		path = strings.TrimPrefix(path, "internal/")
	}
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

// refusal returns why a package may not import another one, or "" if it may.
func refusal(pkg, imported string) string {
	if standard(imported) {
		return ""
	}
	if ours, ok := local(imported); ok {
		f := folderOf(pkg)
		if matches(f.path, ours) || matchesAny(f.may, ours) || matchesAny(basics, ours) && !matches("policy/...", pkg) {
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
		{"internal/policy/appdata", module + "/internal/disk"},
		{"embedded", module + "/internal/policy/appdata"},
		{"bus", module + "/kv"},
		{"kv", module + "/bus"},
		{"embedded", module + "/bus"},
		{"manager/agent", module + "/bus"},
		{"manager/run/osproc", module + "/manager"},
		{"manager/internal/unit", module + "/manager/internal/compose"},
		{"manager/internal/compose", module + "/manager/internal/unit"},
		{"manager/run/samehost", module + "/manager/internal/systemd"},
		{"manager/singleton", module + "/embedded"},
		{"manager/internal/wardenconn", module + "/embedded"},
		{"manager", module + "/cmd/regent"},
		{"manager", module + "/internal/testkit/kvtest"},
		{"manager/agent", "github.com/nats-io/nats.go"},
		{"manager", "github.com/nats-io/nats-server/v2/server"},
		{"policy/machine", "github.com/google/uuid"},
		{"kv", "example.org/unknown"},
	} {
		if refusal(c.pkg, c.imported) == "" {
			t.Errorf("%s may import %s", c.pkg, c.imported)
		}
	}
}
