package apps

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/internal/floatingip"
	"github.com/regent/regent/manager/internal/guard"
	"github.com/regent/regent/manager/internal/handover"
	"github.com/regent/regent/manager/internal/keys"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/applog"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Dirs are the directories for the NATS logins of commands.
type Dirs struct {
	data       string // the node's data directory
	files      string
	otherFiles string // for commands that run as another user
}

// OpenDirs refuses apps that can never run here, and creates empty directories for the others.
func OpenDirs(defs Definitions, dataDir string) (*Dirs, error) {
	files := filepath.Join(dataDir, "starts")
	a := &Dirs{data: dataDir, files: files, otherFiles: files}
	for _, app := range defs.Config.Apps {
		if err := defs.refuseApp(app); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrConfig, err)
		}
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

// Close removes the files outside the data directory.
func (a *Dirs) Close() {
	if a.otherFiles != a.files {
		_ = os.RemoveAll(a.otherFiles)
	}
}

// Settings are what Runners need.
type Settings struct {
	Owner     run.Owner
	Self      node.Name
	Dirs      *Dirs
	Guard     *guard.Guard
	Logins    *keys.AppLogins // nil with an external NATS: apps get no login
	Logs      *applog.Logs
	Handovers *handover.Carrier
	Deadline  func() time.Duration // when the lease ends
	Abort     func(app policy.App, reason error)
	Log       *slog.Logger
}

// Runners knows how to start each app of this node: as Go code or as a command.
type Runners struct {
	Settings
	defs    Definitions // a reload replaces them
	runners map[policy.App]run.Runner
	pool    *osproc.Pool
	units   map[string]keeper // see keepUnits

	cleanups      map[policy.App]run.Cleanup
	cleanupErrors map[policy.App]string // cleanups that failed before this node process started
}

// commands returns the apps that are commands. If an app also exists in Go, its command is ignored.
func (a *Runners) commands() map[policy.App]osproc.Command {
	commands := map[policy.App]osproc.Command{}
	for _, app := range a.defs.Config.Apps {
		if a.defs.isAddress(app) && (app.Checks.Ready.NeedsCommand() || app.Checks.Health.NeedsCommand()) {
			app.Command = []string{"sleep", "2147483647"} // only the runner of commands has such checks
		}
		if app.HasProcesses() && a.defs.InGo[string(app.Name)] == nil {
			commands[app.Name] = commandOf(app)
		}
	}
	return commands
}

func commandOf(app config.App) osproc.Command {
	return osproc.Command{
		Args: app.Command, Unit: app.Unit, Env: app.Env, Dir: app.Dir, User: osproc.User{Name: app.User, Group: app.Group},
		StopSignal: osproc.Signal(app.Stop.Signal), StopTimeout: app.Stop.Timeout, Checks: app.Checks,
	}
}

func hasCleanup(app config.App) bool { return len(app.Cleanup.Command) > 0 }

func cleanupCommand(app config.App) osproc.Command {
	return osproc.Command{Args: app.Cleanup.Command, Env: app.Env, Dir: app.Dir, User: osproc.User{Name: app.User, Group: app.Group}}
}

// checkCleanup returns an error if the app has a cleanup that could not run now.
func checkCleanup(app config.App) error {
	if hasCleanup(app) {
		if err := cleanupCommand(app).Check(); err != nil {
			return fmt.Errorf("cleanup: %w", err)
		}
	}
	return nil
}

// checkLimits returns an error if this node can't enforce an app's limits now.
func (a *Runners) checkLimits(app policy.App) error {
	if r, ok := a.runners[app].(*osproc.Runner); ok {
		return r.Limits.Check()
	}
	return nil
}

// poolSize is the number of idle processes of a node that has commands. One is ready to run the next command.
// The other one must keep waiting: it kills the apps if both the node and its warden die.
const poolSize = 2

// New makes a runner for each app, and starts the pool of idle processes.
func New(s Settings, defs Definitions) *Runners {
	a := &Runners{Settings: s, defs: defs, pool: osproc.NewPool(0, s.Guard.Groups.Path(), s.Guard.Warden.NewCgroup)}
	a.runners, a.cleanups = map[policy.App]run.Runner{}, map[policy.App]run.Cleanup{}
	floatingip.RemoveLeftovers()
	a.makeRunners()
	return a
}

// Close ends the idle processes. Call it before you close the guard.
func (a *Runners) Close() {
	a.pool.Close()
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
		configs[i].CleanupError = a.cleanupErrors[c.App]
	}
	return configs, agent.Definitions{Config: a.defs.Config, Runners: a.runners, Cleanups: a.cleanups}
}

// makeRunners replaces the maps of runners and cleanups, because the agent may still read the old maps. The entries
// of a removed app stay, in case the app was started at the same moment.
func (a *Runners) makeRunners() {
	a.keepUnits()
	g, logins, commands := a.Guard, a.Logins, a.commands()
	if len(commands) > 0 {
		a.pool.Grow(poolSize)
	} else if slices.ContainsFunc(a.defs.Config.Apps, hasCleanup) {
		a.pool.Grow(1) // an idle process also cleans up after apps in Go
	}
	a.runners, a.cleanups, a.cleanupErrors = maps.Clone(a.runners), maps.Clone(a.cleanups), map[policy.App]string{}
	for _, app := range a.defs.All() {
		addCleanup := func(output func(line string)) run.Cleanup {
			inGo := a.defs.InGo[string(app.Name)] != nil
			a.cleanups[app.Name], a.cleanupErrors[app.Name] = newCleanup(a.defs.Config, app, a.cleanups[app.Name], g.Groups.Path(), inGo, output)
			return a.withAddresses(app, a.cleanups[app.Name])
		}
		withLogin, newApp := logins != nil && !app.NoLogin, a.defs.InGo[string(app.Name)]
		if a.defs.isAddress(app) {
			withLogin, newApp = false, idle
		}
		if c, ok := commands[app.Name]; ok {
			r := &osproc.Runner{Command: c, Groups: g.Recorder(), Pool: a.pool, Files: a.Dirs.files}
			r.Limits = osproc.Limits{Limits: app.Limits, NodeRun: g.ID}
			output := a.Logs.Open(app.Name, app.Logs)
			r.Output, r.OnStart = output.Add, func(s run.Start) { output.SetEpoch(s.Epoch) }
			r.Cleanup = addCleanup(func(line string) { output.Add(line, false) })
			if c.User != (osproc.User{}) {
				r.Files = a.Dirs.otherFiles
			}
			if withLogin {
				r.NATS = func(ctx context.Context, s run.Start, dir string) (osproc.NATS, error) {
					return logins.ForCommand(ctx, s, dir, c.User)
				}
			}
			a.runners[app.Name] = r
		} else if newApp != nil {
			r := run.Go{New: newApp, Owner: a.Owner, StopTimeout: app.Stop.Timeout, Grace: a.defs.Config.KillGrace(app.Name, g.Lease), Checks: app.Checks}
			if !a.defs.isAddress(app) {
				r.Handovers, r.Overlap = a.Handovers, a.overlapReporter(app)
			}
			r.Abort = func(reason error) { a.Abort(app.Name, reason) }
			r.Cleanup = addCleanup(func(line string) { a.Log.Info("output of the cleanup", "app", string(app.Name), "line", line) })
			if withLogin {
				r.Prepare = logins.ForGo
			}
			a.runners[app.Name] = r
		}
	}
}

// markBroken sets the field Broken of each app whose command could not start now.
func (a *Runners) markBroken(apps []machine.AppConfig) {
	const startSize = 32 << 10 // bytes that the files of one start need
	checkDisk := sync.OnceValue(func() error {
		file := filepath.Join(a.Dirs.data, "room")
		return cmp.Or(os.WriteFile(file, make([]byte, startSize), 0o600), os.Remove(file))
	})
	commands := a.commands()
	deadline := time.Now().Add(time.Second) // a program may be on a mount that hangs
	for i, app := range apps {
		def, configured := a.defs.Config.App(app.App)
		if configured {
			if err := checkAddresses(*def); err != nil {
				apps[i].Broken, apps[i].Rechecked = err.Error(), true
			}
		}
		c, ok := commands[app.App]
		if !ok {
			continue
		}
		check := func() error { return cmp.Or(c.Check(), a.checkLimits(app.App), checkCleanup(*def), checkDisk()) }
		if err := samehost.AwaitDisk(time.Until(deadline), check); errors.Is(err, samehost.ErrDiskHangs) {
			return
		} else if err != nil {
			apps[i].Broken, apps[i].Rechecked = err.Error(), false
		}
	}
}

// overlapReporter returns run.Go.Overlap for an app, and warns if the app has "takeover: overlap".
func (a *Runners) overlapReporter(app config.App) func(error) {
	if !app.Overlap {
		return nil
	}
	a.Log.Warn(config.OverlapWarning, "app", string(app.Name))
	return func(err error) {
		a.Log.Warn("the takeover has failed, perhaps because the app asks its predecessor, which has stopped. The app starts again, as in a failover",
			"app", string(app.Name), "err", err, "hint", "pass the state with the method HandOver: see docs/embed.md")
	}
}
