package manager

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
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/internal/handover"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/applog"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// allApps returns the node's apps, sorted by name. An app in Go that the configuration does not mention
// is a local app without a NATS login.
func (o *Options) allApps() []config.App {
	all := slices.Clone(o.Config.Apps)
	for name := range o.Apps {
		if _, mentioned := o.Config.App(App(name)); !mentioned {
			all = append(all, config.App{Name: App(name), Type: Temporary, NoLogin: true, Stop: config.Stop{Timeout: config.DefaultStopTimeout}})
		}
	}
	slices.SortFunc(all, func(a, b config.App) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// appConfigs describes all apps for the state machine.
func (o *Options) appConfigs() (all []machine.AppConfig) {
	for _, a := range o.allApps() {
		spec, _ := o.Config.Spec(a.Name)
		permitted, listed := o.Config.Permissions[a.Name]
		c := machine.AppConfig{
			App: a.Name, Spec: spec, Type: a.Type, Defined: len(a.Command) > 0 || o.Apps[string(a.Name)] != nil,
			Restart: a.Restart,
			Denied:  listed && !permitted, StartLimit: a.Checks.StartLimit(),
			After: a.After,
		}
		c.OnCrashLoop, c.CrashLoopGiven = a.OnCrashLoop, a.CrashLoopGiven
		if o.Config.Rules != policy.ErlangRules || a.CrashLoopGiven {
			c.Restart.Jitter, c.Restart.KeepGrowing = 0.2, true
		}
		for _, s := range o.Start {
			if s.App == a.Name {
				c.Start, c.Type = true, cmp.Or(s.Type, c.Type)
			}
		}
		all = append(all, c)
	}
	return all
}

// apps knows how to start each app of this node: as Go code or as a command.
type apps struct {
	opts    *Options   // a reload replaces it
	output  func(Line) // Options.Output
	abort   func(app policy.App, reason error)
	log     *slog.Logger
	dataDir string
	logs    *applog.Logs

	files      string // directory for the NATS logins of commands
	otherFiles string // directory for the NATS logins of commands that run as another user
	runners    map[policy.App]run.Runner
	pool       *osproc.Pool
	handovers  *handover.Carrier

	cleanups      map[policy.App]run.Cleanup
	cleanupErrors map[policy.App]string // cleanups that failed before this node process started
}

// openApps creates empty directories for the NATS logins of commands. Call prepare() before the first
// app starts.
func openApps(opts *Options, dataDir string, log *slog.Logger) (*apps, error) {
	files := filepath.Join(dataDir, "starts")
	a := &apps{opts: opts, output: opts.Output, log: log, dataDir: dataDir, files: files, otherFiles: files}
	for _, app := range opts.Config.Apps {
		if err := opts.refuseApp(app); err != nil {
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
	return a, a.prepareOtherUsers(opts.Config)
}

// refuseApp returns an error if this node can never run the app as it is defined.
func (o *Options) refuseApp(app config.App) error {
	inGo := o.Apps[string(app.Name)] != nil
	if len(app.Command) > 0 && !inGo {
		if err := commandOf(app).User.Check(); err != nil {
			return fmt.Errorf("app %s: %w. Run the node as root, or remove user and group from the app", app.Name, err)
		}
	}
	if c := app.Checks; inGo && (c.Ready.NeedsCommand() || c.Health.NeedsCommand()) {
		return fmt.Errorf("app %s is written in Go, so it can't have exec or notify checks. Use http or tcp", app.Name)
	}
	if hasCleanup(app) {
		if err := canCleanUp(app); err != nil {
			return fmt.Errorf("app %s: %w", app.Name, err)
		}
	}
	switch {
	case app.Limits == policy.Limits{}:
	case inGo:
		return fmt.Errorf("app %s is written in Go and shares the node's process. Remove its limits", app.Name)
	case runtime.GOOS != "linux":
		return fmt.Errorf("app %s has limits, which work only on Linux. Remove them", app.Name)
	}
	return nil
}

// prepareOtherUsers creates the directory otherFiles when the first app needs it. Other users can't read the data directory.
func (a *apps) prepareOtherUsers(c *config.Config) error {
	hasUser := func(app config.App) bool { return len(app.Command) > 0 && app.User+app.Group != "" }
	if a.otherFiles != a.files || os.Geteuid() != 0 || !slices.ContainsFunc(c.Apps, hasUser) {
		return nil
	}
	hash := sha256.Sum256([]byte(a.dataDir))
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

// close removes the files outside the data directory.
func (a *apps) close() {
	if a.otherFiles != a.files {
		_ = os.RemoveAll(a.otherFiles)
	}
}

// commands returns the apps that are commands. If an app also exists in Go, its command is ignored.
func (a *apps) commands() map[policy.App]osproc.Command {
	commands := map[policy.App]osproc.Command{}
	for _, app := range a.opts.Config.Apps {
		if len(app.Command) == 0 || a.opts.Apps[string(app.Name)] != nil {
			continue
		}
		commands[app.Name] = commandOf(app)
	}
	return commands
}

func commandOf(app config.App) osproc.Command {
	return osproc.Command{
		Args: app.Command, Env: app.Env, Dir: app.Dir, User: osproc.User{Name: app.User, Group: app.Group},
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
func (a *apps) checkLimits(app policy.App) error {
	if r, ok := a.runners[app].(*osproc.Runner); ok {
		return r.Limits.Check()
	}
	return nil
}

// poolSize is the number of idle processes of a node that has commands. One is ready to run the next command.
// The other one must keep waiting: it kills the apps if both the node and its warden die.
const poolSize = 2

// prepare makes a runner for each app, and starts the pool of idle processes. Call stop() before you
// close the guard. With an external NATS, apps get no login, so pass a nil *appLogins.
func (a *apps) prepare(g *guard, logins *appLogins) (stop func()) {
	a.pool = osproc.NewPool(0, g.groups.Path(), g.warden.NewCgroup)
	a.runners, a.cleanups = map[policy.App]run.Runner{}, map[policy.App]run.Cleanup{}
	a.makeRunners(g, logins)
	return a.pool.Close
}

// makeRunners replaces the maps of runners and cleanups, because the agent may still read the old maps. The entries
// of a removed app stay, in case the app was started at the same moment.
func (a *apps) makeRunners(g *guard, logins *appLogins) {
	commands := a.commands()
	if len(commands) > 0 {
		a.pool.Grow(poolSize)
	} else if slices.ContainsFunc(a.opts.Config.Apps, hasCleanup) {
		a.pool.Grow(1) // an idle process also cleans up after apps in Go
	}
	a.runners, a.cleanups, a.cleanupErrors = maps.Clone(a.runners), maps.Clone(a.cleanups), map[policy.App]string{}
	for _, app := range a.opts.allApps() {
		addCleanup := func(output func(line string)) run.Cleanup {
			inGo := a.opts.Apps[string(app.Name)] != nil
			a.cleanups[app.Name], a.cleanupErrors[app.Name] = newCleanup(a.opts.Config, app, a.cleanups[app.Name], g.groups.Path(), inGo, output)
			return a.cleanups[app.Name]
		}
		withLogin := logins != nil && !app.NoLogin
		if c, ok := commands[app.Name]; ok {
			r := &osproc.Runner{Command: c, Groups: g.recorder(), Pool: a.pool, Files: a.files}
			r.Limits = osproc.Limits{Limits: app.Limits, NodeRun: g.id}
			output := a.logs.Open(app.Name, app.Logs)
			r.Output, r.OnStart = output.Add, func(s run.Start) { output.SetEpoch(s.Epoch) }
			r.Cleanup = addCleanup(func(line string) { output.Add(line, false) })
			if c.User != (osproc.User{}) {
				r.Files = a.otherFiles
			}
			if withLogin {
				r.NATS = func(ctx context.Context, s run.Start, dir string) (osproc.NATS, error) {
					return logins.forCommand(ctx, s, dir, c.User)
				}
			}
			a.runners[app.Name] = r
		} else if newApp := a.opts.Apps[string(app.Name)]; newApp != nil {
			r := run.Go{New: newApp, StopTimeout: app.Stop.Timeout, Grace: a.opts.Config.KillGrace(app.Name, g.lease), Checks: app.Checks}
			r.Handovers, r.Overlap = a.handovers, a.overlapReporter(app)
			r.Abort = func(reason error) { a.abort(app.Name, reason) }
			r.Cleanup = addCleanup(func(line string) { a.log.Info("output of the cleanup", "app", string(app.Name), "line", line) })
			if withLogin {
				r.Prepare = logins.forGo
			}
			a.runners[app.Name] = r
		}
	}
}

// print writes a line of an app to the node's own log.
func (a *apps) print(l Line) {
	if a.output != nil {
		l.Stderr = l.Stream == "stderr" //lint:ignore SA1019 old programs read it
		a.output(l)
	} else {
		a.log.Info("output", "app", string(l.App), "epoch", l.Epoch, "stream", l.Stream, "line", l.Text)
	}
}

// markBroken sets the field Broken of each app whose command could not start now.
func (a *apps) markBroken(apps []machine.AppConfig) {
	const startSize = 32 << 10 // bytes that the files of one start need
	checkDisk := sync.OnceValue(func() error {
		file := filepath.Join(a.dataDir, "room")
		return cmp.Or(os.WriteFile(file, make([]byte, startSize), 0o600), os.Remove(file))
	})
	commands := a.commands()
	timeout := time.After(time.Second) // a program may be on a mount that hangs
	for i, app := range apps {
		c, ok := commands[app.App]
		if !ok {
			continue
		}
		def, _ := a.opts.Config.App(app.App)
		result := make(chan error, 1)
		go func() { result <- cmp.Or(c.Check(), a.checkLimits(app.App), checkCleanup(*def), checkDisk()) }()
		select {
		case err := <-result:
			if err != nil {
				apps[i].Broken = err.Error()
			}
		case <-timeout:
			return
		}
	}
}

// appLogins makes a NATS login for each instance, and renews the logins when the cookie changes.
type appLogins struct {
	urls      func() []string // this node's own server is first
	authority *cred.CurrentAuthority

	// mu is held while a login is made, so that renew() misses no login. Never hold it during a write:
	// the disk may hang.
	mu      sync.Mutex
	running map[*cred.Login]func(*cred.Login) error // the function gives the renewed login to its instance
}

// create makes a NATS user in the app's account. The user is renewed until ctx ends.
func (l *appLogins) create(ctx context.Context, s run.Start, deliver func(*cred.Login) error) (*cred.Login, bus.AppRights, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rights := bus.Cluster(s.Cluster).AppRights(s.App)
	login, err := l.authority.Get().NewLogin(cred.Grant{
		Name: fmt.Sprintf("app %s at %s", s.App, s.Node), App: string(s.App), Deny: rights.Deny,
	})
	if err != nil {
		return nil, rights, fmt.Errorf("NATS login of the app: %w", err)
	}
	if l.running == nil {
		l.running = map[*cred.Login]func(*cred.Login) error{}
	}
	l.running[login] = deliver
	context.AfterFunc(ctx, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.running, login)
	})
	return login, rights, nil
}

func (l *appLogins) forGo(ctx context.Context, s *run.Start) error {
	start, rights := *s, bus.Cluster(s.Cluster).AppRights(s.App)
	login := cred.LazyLogin(func() (*cred.Login, error) { // most apps never connect, and a login takes half a millisecond
		login, _, err := l.create(ctx, start, func(*cred.Login) error { return nil }) // the app shares the login's memory
		return login, err
	})
	s.NATS = &run.NATS{
		URL: strings.Join(l.urls(), ","), Inbox: rights.Inbox, Store: rights.Store, Stream: rights.Store, //lint:ignore SA1019 old programs read Stream
		Token: login.Token, Sign: login.Sign, TLS: login.TLS,
	}
	return nil
}

// rewriteMax limits the wait for the files of a renewed login. All apps sync their files at the same time.
const rewriteMax = 20 * time.Second

// forCommand writes a login into dir. A command reads the files again when it reconnects.
func (l *appLogins) forCommand(ctx context.Context, s run.Start, dir string, owner osproc.User) (osproc.NATS, error) {
	var writing sync.Mutex // one write at a time, so that the last write has the newest login
	writing.Lock()
	defer writing.Unlock()
	login, rights, err := l.create(ctx, s, func(login *cred.Login) error {
		err := samehost.AwaitDisk(rewriteMax, func() error {
			writing.Lock()
			defer writing.Unlock()
			if _, err := os.Stat(dir); errors.Is(err, os.ErrNotExist) || ctx.Err() != nil {
				return nil // the files are removed, or soon will be
			}
			return errors.Join(login.Rewrite(dir), owner.Own(dir))
		})
		if err == nil || ctx.Err() != nil { // after the end of the instance, an error does not matter
			return nil
		}
		return fmt.Errorf("renew the NATS login of app %s: %w", s.App, err)
	})
	if err != nil {
		return osproc.NATS{}, err
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	return osproc.NATS{
		URL: strings.Join(l.urls(), ","), Inbox: rights.Inbox,
		Creds: in(cred.FileCreds), CA: in(cred.FileCA), Cert: in(cred.FileCert), Key: in(cred.FileKey),
	}, login.Write(dir)
}

// renew renews the logins of all running instances. Set l.authority first: later logins come from there.
// A write that hangs is an error, but continues in the background. Only one goroutine may call renew.
func (l *appLogins) renew(a *cred.Authority) error {
	l.mu.Lock()
	running := maps.Clone(l.running)
	l.mu.Unlock()
	var errs []error
	delivered := make(chan error, len(running))
	for login, deliver := range running {
		errs = append(errs, login.Renew(a))
		go func() { delivered <- deliver(login) }()
	}
	for range running {
		errs = append(errs, <-delivered)
	}
	return errors.Join(errs...)
}
