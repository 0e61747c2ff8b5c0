package manager

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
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

// runners returns a function that finds the runner of an app. An app in Go comes before a command.
func (p *parts) runners(ready *osproc.Pool) func(policy.App) (run.Runner, bool) {
	n, table := p.node, map[policy.App]run.Runner{}
	for i := range n.opts.Config.Apps {
		a := &n.opts.Config.Apps[i]
		if newApp := n.opts.Apps[string(a.Name)]; newApp != nil {
			r := run.Go{New: newApp, StopTimeout: a.Stop.Timeout, Abort: n.opts.Abort}
			if !n.plan.external && !a.NoLogin {
				r.Prepare = p.grantGo
			}
			table[a.Name] = r
		} else if len(a.Command) > 0 {
			table[a.Name] = p.command(a, ready)
		}
	}
	for _, name := range n.unconfiguredApps() {
		table[name] = run.Go{New: n.opts.Apps[string(name)], StopTimeout: config.DefaultStopTimeout, Abort: n.opts.Abort}
	}
	return func(name policy.App) (run.Runner, bool) {
		r, ok := table[name]
		return r, ok
	}
}

// Limits of markBroken.
const (
	startRoom = 32 << 10    // bytes that the files of one start need on the disk
	checkMax  = time.Second // a program may be on a mount that hangs
)

// markBroken notes which commands could not start now. apps are those of the configuration, in its order.
func (n *Node) markBroken(apps []machine.AppConfig, dataDir string) {
	results := make(chan error, len(apps))
	go func() {
		room := sync.OnceValue(func() error {
			file := filepath.Join(dataDir, "room")
			return cmp.Or(os.WriteFile(file, make([]byte, startRoom), 0o600), os.Remove(file))
		})
		for _, a := range n.opts.Config.Apps {
			if !n.isCommand(&a) {
				results <- nil
			} else {
				results <- cmp.Or(commandOf(&a).Check(), room())
			}
		}
	}()
	late := time.After(checkMax)
	for i := range apps {
		select {
		case err := <-results:
			if err != nil {
				apps[i].Broken = err.Error()
			}
		case <-late:
			return
		}
	}
}

func commandOf(a *config.App) osproc.Command {
	env := map[string]string{}
	for _, v := range a.Env {
		env[v.Name] = v.Value
	}
	stopSignal, _ := osproc.Signal(a.Stop.Signal) // the configuration has checked it; 0 means TERM
	return osproc.Command{Args: a.Command, Env: env, Dir: a.Dir, User: userOf(a), StopSignal: stopSignal, StopTimeout: a.Stop.Timeout}
}

func (p *parts) command(a *config.App, ready *osproc.Pool) run.Runner {
	n := p.node
	r := &osproc.Runner{
		Command: commandOf(a),
		Ledger:  p.ledger(), Pool: ready, Files: p.appFilesDir,
		Output: func(l osproc.Line) { n.output(Line{App: a.Name, Stderr: l.Stream == osproc.Stderr, Text: l.Text}) },
	}
	if userOf(a) != (osproc.User{}) {
		r.Files = p.otherAppFilesDir
	}
	if !n.plan.external && !a.NoLogin {
		r.NATS = func(s run.Start, dir string) (osproc.NATS, error) { return p.grantFiles(userOf(a), s, dir) }
	}
	return r
}

// readyMax is how many processes wait for a command. When a node dies, its apps spread over the
// others, so a node rarely has to start more at once.
const readyMax = 2

// pool keeps processes ready for the apps that are commands. Apps in Go need none: they die with
// this process.
func (p *parts) pool() *osproc.Pool {
	n := p.node
	commands := 0
	for i := range n.opts.Config.Apps {
		if n.isCommand(&n.opts.Config.Apps[i]) {
			commands++
		}
	}
	return osproc.NewPool(min(commands, readyMax), p.cgroups(), p.groups.Path())
}

// isCommand returns false for an app in Go, even if the configuration also has a command for it.
func (n *Node) isCommand(a *config.App) bool {
	return len(a.Command) > 0 && n.opts.Apps[string(a.Name)] == nil
}

func (n *Node) output(l Line) {
	if n.opts.Output != nil {
		n.opts.Output(l)
		return
	}
	n.log.Info("output", "app", string(l.App), "stderr", l.Stderr, "line", l.Text)
}

func (n *Node) args(name policy.App) []byte {
	if a, ok := n.opts.Config.App(name); ok && a.Args != "" {
		return []byte(a.Args)
	}
	return nil
}

// knownApps returns the apps of the configuration. Once the node is connected, it adds the apps
// that other nodes have.
func (n *Node) knownApps() []string {
	var names []string
	for _, a := range n.opts.Config.Apps {
		names = append(names, string(a.Name))
	}
	for _, a := range n.View().Apps {
		names = append(names, string(a.Name))
	}
	return names
}

// appFilesName, below the data directory, has the files that the node gives to its apps.
const appFilesName = "starts"

// openAppFilesDirs creates the directories for these files, and deletes what an earlier run has
// left. Other users can't read the data directory, so apps that run as another user get a directory
// in /var/run. Its name comes from the data directory.
func (p *parts) openAppFilesDirs() error {
	p.appFilesDir = filepath.Join(p.dir, appFilesName)
	if err := recreateDir(p.appFilesDir, 0o700); err != nil {
		return err
	}
	others := false
	for _, a := range p.node.opts.Config.Apps {
		if !p.node.isCommand(&a) {
			continue
		}
		u := userOf(&a)
		if err := u.Check(); err != nil {
			return fmt.Errorf("%w: app %s: %w. Run the node as root, or remove user and group from the app", ErrConfig, a.Name, err)
		}
		others = others || u != osproc.User{}
	}
	if !others || os.Geteuid() != 0 {
		p.otherAppFilesDir = p.appFilesDir
		return nil
	}
	hash := sha256.Sum256([]byte(p.dir))
	p.otherAppFilesDir = fmt.Sprintf("/var/run/regent-%x", hash[:8])
	p.stops = append(p.stops, func() { _ = os.RemoveAll(p.otherAppFilesDir) })
	return recreateDir(p.otherAppFilesDir, 0o711)
}

func recreateDir(dir string, mode os.FileMode) error {
	err := os.RemoveAll(dir)
	if err == nil {
		err = errors.Join(os.Mkdir(dir, mode), os.Chmod(dir, mode)) // Chmod, because the umask may remove bits in Mkdir
	}
	if err != nil {
		return fmt.Errorf("directory for what apps are given: %w", err)
	}
	return nil
}

func userOf(a *config.App) osproc.User { return osproc.User{Name: a.User, Group: a.Group} }

// newAppLogin makes a NATS user for one start of an app, in that app's account.
func (p *parts) newAppLogin(s run.Start) (*cred.Login, bus.AppRights, error) {
	r := bus.Cluster(p.node.opts.Cluster).AppRights(s.App)
	l, err := p.node.authority.Get().NewLogin(cred.Grant{
		Name: fmt.Sprintf("app %s at %s", s.App, s.Node), App: string(s.App), Deny: r.Deny,
	})
	if err != nil {
		return nil, r, fmt.Errorf("NATS login of the app: %w", err)
	}
	return l, r, nil
}

// appURLs returns the NATS servers for apps, this node's own first. That server ends with the node.
// If an app is still alive then, another server can tell it that it must stop.
func (p *parts) appURLs() string {
	urls := p.node.plan.clientURLs
	if p.server != nil {
		urls = slices.Insert(slices.Clone(urls[1:]), 0, p.server.ClientURL())
	}
	return strings.Join(urls, ",")
}

// appLogins are the NATS logins of the running apps. When the cookie changes, they are renewed.
type appLogins struct {
	mu   sync.Mutex // also held while a login is made, so that renew misses none
	all  []granted
	kept int // length of all after the last removal of ended apps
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

func (p *parts) grantFiles(u osproc.User, s run.Start, dir string) (osproc.NATS, error) {
	p.logins.mu.Lock()
	defer p.logins.mu.Unlock()
	l, r, err := p.newAppLogin(s)
	if err != nil {
		return osproc.NATS{}, err
	}
	p.logins.addLocked(granted{login: l, dir: dir, user: u})
	in := func(name string) string { return filepath.Join(dir, name) }
	return osproc.NATS{
		URL: p.appURLs(), Inbox: r.Inbox,
		Creds: in(cred.FileCreds), CA: in(cred.FileCA), Cert: in(cred.FileCert), Key: in(cred.FileKey),
	}, l.Write(dir)
}

func (p *parts) grantGo(s *run.Start) error {
	p.logins.mu.Lock()
	defer p.logins.mu.Unlock()
	l, r, err := p.newAppLogin(*s)
	if err != nil {
		return err
	}
	p.logins.addLocked(granted{held: weak.Make(l)})
	s.NATS = &run.NATS{URL: p.appURLs(), Inbox: r.Inbox, Store: r.Store, Token: l.Token, Sign: l.Sign, TLS: l.TLS}
	return nil
}
