// Package unstable (not for users) has what regent's own commands and tests need of a node, beyond the API of package
// manager. It goes with the method Node.Unstable. Any release may change it.
package unstable

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Settings are a part of manager.Options. Most of them are flags of "regent node".
type Settings struct {
	Cluster string // default: DefaultCluster

	// ReadConfig reads the node's files again, for "regent reload". The node also calls it about once a second, to show
	// in the status that the files have changed; every 10 s while Config.Files are on disk and untouched.
	// Calls may overlap. nil: only the method Reload changes the configuration.
	ReadConfig func() (*config.Config, error)

	Also cred.Cookie // a second cookie that the node accepts while the cookie is being replaced
	// Cookies returns the cookies that are in the cookie files now. The node calls it when the
	// running cluster changes its cookie (the method ChangeCookies). nil: Options.Cookie and Also.
	Cookies func() ([]cred.Cookie, error)
	Hidden  bool // the node never runs distributed apps, and no other node waits for it (erl -hidden)

	// Peers are the nodes that the program lists. When all of them run with this list, the voters follow it.
	Peers []node.Name

	// SecretFiles names the files with the node's cookies and keys. The node refuses to copy an app's data
	// that contains one of them (the key copy_every).
	SecretFiles []string

	// NATS names an external NATS and the login for it. Without a login, the node uses a key that is
	// derived from the cookie. If NATS is zero, the key nats counts. Without both, the voters run NATS servers inside.
	NATS cred.Access
	// NATSFor replaces NATS in a program that merges its own flags with the key nats. The node calls it at its
	// start, and for each file of "regent apply". If the result has no server, the voters run NATS servers inside.
	NATSFor func(*config.Config) (cred.Access, error)

	Listen        string // address for clients; default: the node's client address in the port map
	ClusterListen string // address for routes between voters; default: the node's cluster address in the port map
	NewCluster    bool   // promises that no other node runs, so the node need not wait for old instances

	// HTTP is the address, HOST:PORT, for the page in the browser, /metrics, /active/APP, /healthz and /readyz. Empty: no HTTP.
	HTTP string
	// HTTPExposure adds TLS and further host names. Without them, only this machine can use the page.
	HTTPExposure web.Exposure

	// Warden says whether the node has a warden: a second process that kills the apps of a node
	// that was killed or hangs. Default: WardenAuto. Linux only; the program must call manager.Main.
	Warden WardenMode

	Version string
	// Output is called with every line that an app's process prints. Calls for different apps may
	// overlap. If Output is too slow, it misses lines. nil: the lines go to the log.
	Output func(policy.Line)
	// Abort is called when an app in Go does not return after it was killed. The node then goes on, and has no kernel timer.
	// nil: the node reports the app and calls os.Exit(1). After a stop timeout, it first tries to stop its other apps.
	Abort func(app policy.App, reason error)
	// EndProgram replaces that call of os.Exit.
	EndProgram func(app policy.App, reason error)
	// FinishRuns is how long the run of a job may go on when the node is told to stop. Then it is stopped.
	FinishRuns time.Duration
}

// Check checks the cluster's name, the addresses and the warden's mode. The errors name the flags of "regent node".
func (s *Settings) Check() error {
	for _, a := range []struct{ flag, addr string }{{"--listen", s.Listen}, {"--cluster-listen", s.ClusterListen}, {"--http", s.HTTP}} {
		if _, _, err := net.SplitHostPort(a.addr); a.addr != "" && err != nil {
			return fmt.Errorf("%s %q: expected HOST:PORT", a.flag, a.addr)
		}
	}
	if !slices.Contains([]WardenMode{WardenAuto, WardenOff, WardenRequire}, s.Warden) {
		return fmt.Errorf("--warden: unknown mode %q: expected auto, off or require", s.Warden)
	}
	if s.HTTP == "" && (s.HTTPExposure.Cert != "" || len(s.HTTPExposure.Hosts) > 0) {
		return errors.New("--http-cert and --http-host need --http HOST:PORT")
	}
	if _, err := bus.ParseCluster(s.Cluster); err != nil {
		return err
	}
	return s.HTTPExposure.Check()
}

// WardenMode says whether a node needs its warden.
type WardenMode string

// Warden modes.
const (
	WardenAuto    WardenMode = "auto"    // start a warden; if none answers within one renewal period, start apps anyway
	WardenOff     WardenMode = "off"     // start no warden; the kernel still kills a node that hangs
	WardenRequire WardenMode = "require" // apps don't start without a warden
)

// DefaultCluster is the cluster name if Settings.Cluster is empty.
const DefaultCluster = "default"
