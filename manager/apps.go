package manager

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"weak"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// apps knows how to start each app of this node: as Go code or as a command.
type apps struct {
	opts    *Options
	log     *slog.Logger
	dataDir string

	files      string // directory for the files that commands get
	otherFiles string // likewise, for commands that run as another user
	runners    map[policy.App]run.Runner
}

// openApps creates the directories for the files that commands get, and deletes what an earlier run
// has left there. Call prepare before the first start.
func openApps(opts *Options, dataDir string, log *slog.Logger) (*apps, error) {
	files := filepath.Join(dataDir, "starts")
	a := &apps{opts: opts, log: log, dataDir: dataDir, files: files, otherFiles: files}
	for name, c := range a.commands() {
		if err := c.User.Check(); err != nil {
			return nil, fmt.Errorf("%w: app %s: %w. Run the node as root, or remove user and group from the app", ErrConfig, name, err)
		}
		if c.User != (osproc.User{}) && os.Geteuid() == 0 { // other users can't read the data directory
			hash := sha256.Sum256([]byte(dataDir))
			a.otherFiles = fmt.Sprintf("/var/run/regent-%x", hash[:8])
		}
	}
	err := recreateDir(a.files, 0o700)
	if err == nil && a.otherFiles != a.files {
		err = recreateDir(a.otherFiles, 0o711)
	}
	return a, err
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
		env := map[string]string{}
		for _, v := range app.Env {
			env[v.Name] = v.Value
		}
		stopSignal, _ := osproc.Signal(app.Stop.Signal)
		commands[app.Name] = osproc.Command{
			Args: app.Command, Env: env, Dir: app.Dir, User: osproc.User{Name: app.User, Group: app.Group},
			StopSignal: stopSignal, StopTimeout: app.Stop.Timeout,
		}
	}
	return commands
}

// poolSize is how many processes wait for a command. When a node dies, its apps spread over the
// others, so a node rarely has to start more at once.
const poolSize = 2

// prepare makes a runner for each app, and starts the processes that wait for a command. Call stop
// before the guard is closed. logins is nil with an external NATS: apps get no login there.
func (a *apps) prepare(g *guard, logins *appLogins) (stop func()) {
	commands := a.commands()
	pool := osproc.NewPool(min(len(commands), poolSize), g.cgroups(), g.groups.Path())
	a.runners = map[policy.App]run.Runner{}
	for name, newApp := range a.opts.Apps { // the configuration need not mention an app in Go
		if newApp == nil {
			continue
		}
		a.runners[policy.App(name)] = run.Go{New: newApp, StopTimeout: config.DefaultStopTimeout, Abort: a.opts.Abort}
	}
	for _, app := range a.opts.Config.Apps {
		withLogin := logins != nil && !app.NoLogin
		if c, ok := commands[app.Name]; ok {
			r := &osproc.Runner{Command: c, Ledger: g.ledger(), Pool: pool, Files: a.files, Output: a.output(app.Name)}
			if c.User != (osproc.User{}) {
				r.Files = a.otherFiles
			}
			if withLogin {
				r.NATS = func(s run.Start, dir string) (osproc.NATS, error) { return logins.forCommand(c.User, s, dir) }
			}
			a.runners[app.Name] = r
		} else if r, ok := a.runners[app.Name].(run.Go); ok {
			r.StopTimeout = app.Stop.Timeout
			if withLogin {
				r.Prepare = logins.forGo
			}
			a.runners[app.Name] = r
		}
	}
	return pool.Close
}

func (a *apps) runner(name policy.App) (run.Runner, bool) {
	r, ok := a.runners[name]
	return r, ok
}

// output returns the receiver of the lines that a command prints.
func (a *apps) output(name policy.App) func(osproc.Line) {
	return func(l osproc.Line) {
		if a.opts.Output != nil {
			a.opts.Output(Line{App: name, Stderr: l.Stream == osproc.Stderr, Text: l.Text})
		} else {
			a.log.Info("output", "app", string(name), "stderr", l.Stream == osproc.Stderr, "line", l.Text)
		}
	}
}

// markBroken notes which of the apps are commands that could not start now.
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
		result := make(chan error, 1)
		go func() { result <- cmp.Or(c.Check(), checkDisk()) }()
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
	urls      []string // this node's own server is first
	authority *cred.CurrentAuthority

	mu   sync.Mutex // also held while a login is made, so that renew misses none
	all  []granted
	kept int // length of all after the last removal of ended apps
}

// newAppLogin makes a NATS user for one start of an app, in that app's account.
func (p *appLogins) newAppLogin(s run.Start) (*cred.Login, bus.AppRights, error) {
	r := bus.Cluster(s.Cluster).AppRights(s.App)
	l, err := p.authority.Get().NewLogin(cred.Grant{
		Name: fmt.Sprintf("app %s at %s", s.App, s.Node), App: string(s.App), Deny: r.Deny,
	})
	if err != nil {
		return nil, r, fmt.Errorf("NATS login of the app: %w", err)
	}
	return l, r, nil
}

// granted is the login of one app: in files for a command, in memory for an app in Go.
type granted struct {
	login *cred.Login // nil: an app in Go, see held
	dir   string
	user  osproc.User // owner of the files
	held  weak.Pointer[cred.Login]
}

// current returns nil if the app has ended.
func (g *granted) current() *cred.Login {
	if g.login == nil {
		return g.held.Value()
	}
	if _, err := os.Stat(g.dir); err != nil {
		return nil
	}
	return g.login
}

// addLocked removes the logins of ended apps only when the list has doubled: each check of a command
// is a system call.
func (l *appLogins) addLocked(g granted) {
	if len(l.all) >= 2*l.kept {
		l.all = slices.DeleteFunc(l.all, func(g granted) bool { return g.current() == nil })
		l.kept = len(l.all)
	}
	l.all = append(l.all, g)
}

// renew renews all logins. An app reads its files again when it reconnects.
func (l *appLogins) renew(a *cred.Authority) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	for _, g := range l.all {
		login := g.current()
		if login == nil {
			continue
		}
		err := login.Renew(a)
		if err == nil && g.dir != "" {
			err = errors.Join(login.Rewrite(g.dir), g.user.Own(g.dir))
		}
		if err != nil && g.current() != nil { // if the app has just ended, the error does not matter
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (p *appLogins) forCommand(u osproc.User, s run.Start, dir string) (osproc.NATS, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l, r, err := p.newAppLogin(s)
	if err != nil {
		return osproc.NATS{}, err
	}
	p.addLocked(granted{login: l, dir: dir, user: u})
	in := func(name string) string { return filepath.Join(dir, name) }
	return osproc.NATS{
		URL: strings.Join(p.urls, ","), Inbox: r.Inbox,
		Creds: in(cred.FileCreds), CA: in(cred.FileCA), Cert: in(cred.FileCert), Key: in(cred.FileKey),
	}, l.Write(dir)
}

func (p *appLogins) forGo(s *run.Start) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	l, r, err := p.newAppLogin(*s)
	if err != nil {
		return err
	}
	p.addLocked(granted{held: weak.Make(l)})
	s.NATS = &run.NATS{URL: strings.Join(p.urls, ","), Inbox: r.Inbox, Store: r.Store, Token: l.Token, Sign: l.Sign, TLS: l.TLS}
	return nil
}
