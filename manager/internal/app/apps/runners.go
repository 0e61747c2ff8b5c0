package apps

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/resource/floatingip"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble/fault"
)

// Dirs are the directories for the NATS logins of commands.
type Dirs struct {
	data       string // the node's data directory
	files      string
	otherFiles string // for commands that run as another user

	hadRoom atomic.Bool // see checkRoom
}

// OpenDirs refuses apps that can never run here, and creates empty directories for the others.
func OpenDirs(defs Definitions, dataDir string) (*Dirs, error) {
	files := filepath.Join(dataDir, "starts")
	a := &Dirs{data: dataDir, files: files, otherFiles: files}
	if err := defs.Refusal(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	for _, app := range defs.Config.Apps {
		if app.Limits != (policy.Limits{}) {
			samehost.MakeRoomForLimits(app.Limits)
		}
	}
	osproc.RemoveOldSockets(a.files)
	if err := recreateDir(a.files, 0o700); err != nil {
		return nil, err
	}
	return a, a.prepareOtherUsers(defs.Config)
}

// prepareOtherUsers creates the directory otherFiles when the first app needs it. Other users can't read the data directory.
func (a *Dirs) prepareOtherUsers(c *config.Config) error {
	hasUser := func(app config.App) bool { return app.HasProcesses() && app.User+app.Group != "" }
	if a.otherFiles != a.files || os.Geteuid() != 0 || !slices.ContainsFunc(c.Apps, hasUser) {
		return nil
	}
	hash := sha256.Sum256([]byte(a.data))
	dir := fmt.Sprintf("/var/run/regent-%x", hash[:8])
	err := recreateDir(dir, 0o711)
	if err == nil {
		a.otherFiles = dir
	}
	return err
}

func recreateDir(dir string, mode os.FileMode) error {
	err := os.RemoveAll(dir)
	if err == nil {
		err = errors.Join(os.Mkdir(dir, mode), os.Chmod(dir, mode)) // Chmod, because the umask may remove bits in Mkdir
	}
	if err != nil {
		return fmt.Errorf("create the directory for the files of apps: %w", err)
	}
	return nil
}

// checkRoom returns an error until the data directory has once had room for the files of a start. After that it
// writes nothing, so that an idle node leaves its disk alone.
func (a *Dirs) checkRoom() error {
	if a.hadRoom.Load() {
		return nil
	}
	const startSize = 32 << 10 // bytes
	file := filepath.Join(a.data, "room")
	err := os.WriteFile(file, make([]byte, startSize), 0o600)
	_ = os.Remove(file)
	a.hadRoom.Store(err == nil)
	return err
}

// Close removes the files outside the data directory.
func (a *Dirs) Close() {
	if a.otherFiles != a.files {
		_ = os.RemoveAll(a.otherFiles)
	}
}

// Runners knows how to start each app of this node.
type Runners struct {
	workload.Host // without the directories, which a reload may change

	Self node.Name
	Dirs *Dirs

	defs    Definitions // a reload replaces them
	runners map[policy.App]run.Runner
	units   map[string]keeper // see keepUnits

	idlers        map[policy.App]run.Runner
	cleanups      map[policy.App]run.Cleanup
	cleanupErrors map[policy.App]error // cleanups that failed before this node process started

	suspects     suspects
	openLooks    map[policy.App]*firstLook // those that markBroken has left to finishFirstLooks
	sums         workload.FileSums
	fingerprints sync.Map // policy.App → the standby.Fingerprints that the state machine has
	unkeyed      sync.Map // policy.App → the same, of a project and without the key
	finders      sync.Map // policy.App → *workload.SettingsFinder
}

// New makes a runner for each app, and starts the pool of idle processes. It sets the Host's Pool and its directories.
func New(self node.Name, host workload.Host, dirs *Dirs, defs Definitions) *Runners {
	host.Pool = osproc.NewPool(0, host.Guard.Groups.Path(), host.Guard.Warden.NewCgroup)
	a := &Runners{Host: host, Self: self, Dirs: dirs, defs: defs}
	a.idlers = map[policy.App]run.Runner{}
	a.runners, a.cleanups = map[policy.App]run.Runner{}, map[policy.App]run.Cleanup{}
	floatingip.RemoveLeftovers()
	a.makeRunners()
	return a
}

// Close ends the idle processes. Call it before you close the guard.
func (a *Runners) Close() {
	a.Pool.Close()
	for _, k := range a.units {
		k.end()
	}
}

// First returns the apps for the start of the agent. Call it before the first reload.
func (a *Runners) First() ([]machine.AppConfig, agent.Definitions) {
	configs, defs := a.describe()
	a.markBroken(configs)
	return configs, defs
}

func (a *Runners) describe() ([]machine.AppConfig, agent.Definitions) {
	configs := a.defs.Configs()
	for i, c := range configs {
		if err := a.cleanupErrors[c.App]; err != nil {
			configs[i].CleanupError, configs[i].CleanupFault = err.Error(), fault.Of(err)
		}
	}
	return configs, agent.Definitions{Config: a.defs.Config, Runners: a.runners, Idlers: a.idlers, Cleanups: a.cleanups}
}

// makeRunners replaces the maps of runners and cleanups, because the agent may still read the old maps. The entries
// of a removed app stay, in case the app was started at the same moment.
func (a *Runners) makeRunners() {
	a.keepUnits()
	host := a.Host
	host.Files, host.OtherFiles = a.Dirs.files, a.Dirs.otherFiles
	a.idlers = maps.Clone(a.idlers)
	a.runners, a.cleanups, a.cleanupErrors = maps.Clone(a.runners), maps.Clone(a.cleanups), map[policy.App]error{}
	for _, app := range a.defs.All() {
		if w := workload.Of(a.definition(a.defs.Config, app)); w.Defined() {
			b := w.Build(host, a.cleanups[app.Name])
			a.runners[app.Name], a.cleanups[app.Name], a.cleanupErrors[app.Name] = b.Runner, b.Cleanup, b.CleanupError
			a.idlers[app.Name] = b.Idle
		}
	}
}

// definition completes an app of c, which need not be the configuration in use. Any goroutine may call it.
func (a *Runners) definition(c *config.Config, app config.App) workload.Definition {
	d := Definitions{Config: c, InGo: a.defs.InGo}.of(app, a.Guard.ID)
	d.NodeDir, d.SecretFiles = a.Dirs.data, a.defs.SecretFiles
	return d
}
