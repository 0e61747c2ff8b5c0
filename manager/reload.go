package manager

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const (
	plansMax    = 16              // plans that wait for a confirmation
	readFileMax = 5 * time.Second // a file may be on a mount that hangs
	detailsFile = "reload.json"   // in the data directory; see service.ReloadReply.Details
)

// reloader gives a running node a new configuration. config.PlanReload decides what changes.
type reloader struct {
	opts      Options // as at the start of the node
	lease     policy.Lease
	agent     *agent.Agent
	log       *slog.Logger
	guard     *guard
	logins    *appLogins
	roster    *roster
	authority *cred.CurrentAuthority

	mu     sync.Mutex
	apps   *apps
	shown  []shownPlan
	told   machine.FilesRead // what the state machine knows
	closed bool
}

// shownPlan keeps the files as an operator has seen them. They may change while the operator decides.
type shownPlan struct {
	id          string
	from, files *Config
}

func (r *reloader) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// plan compares the running node with c. The error wraps ErrConfig: the node could not start with c.
func (r *reloader) plan(c *Config) (config.Reload, error) {
	if c == nil {
		return config.Reload{}, fmt.Errorf("%w: no configuration", ErrConfig)
	}
	self, st := node.Name(r.opts.Name), r.agent.Status()
	_, badLease := c.Timing(r.opts.NATS.Server != "")
	if err := cmp.Or(c.CheckNode(self, r.opts.Hidden), badLease); err != nil {
		return config.Reload{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	running := config.Running{Config: r.agent.Config(), Lease: r.lease, Specs: st.Specs, Voters: r.roster.get().Target(), Runs: st.Instances}
	for _, a := range st.Apps {
		if slices.Contains(a.StartedOn, self) {
			running.Started = append(running.Started, a.Name)
		}
	}
	running.Check = func(app config.App) error {
		spec, _ := c.Spec(app.Name)
		if err := r.opts.refuseApp(app); err != nil || spec != nil && !slices.Contains(spec.Nodes(), self) {
			return err
		}
		return samehost.AwaitDisk(time.Second, func() error { return r.checkStart(app) })
	}
	return config.PlanReload(running, c), nil
}

// checkStart returns why the app's command could not start now.
func (r *reloader) checkStart(app config.App) error {
	if len(app.Command) == 0 || r.opts.Apps[string(app.Name)] != nil {
		return nil
	}
	if err := checkCleanup(app); err != nil {
		return err
	}
	if err := (osproc.Limits{Limits: app.Limits, NodeRun: r.guard.id}).Check(); err != nil {
		return fmt.Errorf("%w. If these are the node's first limits, restart the node", err)
	}
	return commandOf(app).Check()
}

// checkRestart returns why an app that runs here could not start again.
func (r *reloader) checkRestart(name policy.App) error {
	if !slices.Contains(r.agent.Status().Instances, name) {
		return nil
	}
	app, configured := r.agent.Config().App(name)
	if !configured {
		return nil
	}
	return samehost.AwaitDisk(time.Second, func() error { return r.checkStart(*app) })
}

// reload applies c, and waits for the restarts. If from is not nil, the node must still use that configuration.
func (r *reloader) reload(ctx context.Context, c, from *Config) ([]Change, error) {
	changes, await, err := r.apply(ctx, c, from)
	if err == nil {
		err = await()
	}
	if errors.Is(err, agent.ErrEnded) {
		err = ErrNotRunning
	}
	return changes, err
}

func (r *reloader) apply(ctx context.Context, c, from *Config) (_ []Change, await func() error, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	plan, err := r.plan(c)
	switch {
	case r.closed:
		return nil, nil, ErrNotRunning
	case err != nil:
		return nil, nil, err
	case from != nil && from != r.agent.Config() && plan.FileState() == policy.FilesChanged:
		return nil, nil, service.Errorf(service.CodeRefused, "somebody else has reloaded this node meanwhile. Run the command again")
	}
	if err := r.apps.prepareOtherUsers(plan.Config); err != nil {
		return nil, nil, err
	}
	opts := r.opts
	opts.Config = plan.Config
	r.apps.opts = &opts
	r.apps.makeRunners(r.guard, r.logins)
	reload := machine.Reload{Apps: opts.appConfigs(), Renewed: plan.Renewed}
	for i, a := range reload.Apps {
		reload.Apps[i].CleanupError = r.apps.cleanupErrors[a.App]
	}
	r.record(plan.Changes)
	await = r.agent.Reload(ctx, reload, agent.Definitions{Config: plan.Config, Runners: r.apps.runners, Cleanups: r.apps.cleanups})
	r.tell(r.describe(c, nil))
	return plan.Changes, await, nil
}

// record writes the changes into the node's log, and their keys into the history.
func (r *reloader) record(changes []Change) {
	var keys []string
	for _, c := range changes {
		if c.Effect.Applies() {
			keys = append(keys, c.Key)
			r.log.Info("reload", "key", c.Key, "effect", string(c.Effect), "change", c.ForLog())
		} else {
			r.log.Warn("reload: not applied", "key", c.Key, "change", c.ForLog(), "hint", c.Advice)
		}
	}
	const keysMax = 20
	if len(keys) > keysMax {
		keys = append(keys[:keysMax], fmt.Sprintf("and %d more", len(keys)-keysMax))
	}
	if len(keys) > 0 {
		r.agent.Note(audit.Event{Type: audit.Config, Node: node.Name(r.opts.Name), Detail: "reloaded: " + strings.Join(keys, ", ")})
	} else if len(changes) == 0 {
		r.log.Info("reload: no change")
	}
}

// serve answers a request. Without the ID of a plan, it reads the files and makes a plan.
func (r *reloader) serve(ctx context.Context, id string) (reply service.ReloadReply, err error) {
	a := r.authority.Get()
	reply.Cookie, reply.Hashes = a.Fingerprint(), r.agent.Config().OwnSettings().Hashed(a.Hasher())
	if id != "" {
		reply.Changes, err = r.confirm(ctx, id)
		if errors.Is(err, ErrStartFailed) {
			reply.Failure, err = err.Error(), nil
		}
	} else if r.opts.ReadConfig != nil {
		r.show(&reply)
	}
	reply.Changes = append([]Change{}, reply.Changes...)
	for i := range reply.Changes {
		reply.Changes[i].Detail = ""
	}
	return reply, err
}

func (r *reloader) confirm(ctx context.Context, id string) ([]Change, error) {
	r.mu.Lock()
	shown := slices.Clone(r.shown)
	r.mu.Unlock()
	i := slices.IndexFunc(shown, func(p shownPlan) bool { return p.id == id })
	if i < 0 {
		return nil, service.Errorf(service.CodeRefused, "the node no longer has this plan. Run the command again")
	}
	return r.reload(ctx, shown[i].files, shown[i].from)
}

// show puts a new plan into the reply. Values and error messages may quote secrets, so they go only into a file.
func (r *reloader) show(reply *service.ReloadReply) {
	p := shownPlan{id: rand.Text(), from: r.agent.Config()}
	read := make(chan *Config, 1)
	err := samehost.AwaitDisk(readFileMax, func() error {
		c, err := r.opts.ReadConfig()
		read <- c
		return err
	})
	var plan config.Reload
	if err == nil {
		p.files = <-read
		plan, err = r.plan(p.files)
	}
	details := service.ReloadReply{Plan: p.id, Changes: plan.Changes}
	reply.Plan, reply.Changes = p.id, plan.Changes
	if err != nil {
		r.log.Warn("reload: the configuration has errors", "err", err)
		reply.Errors, details.Errors = config.DescribeErrors(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.shown = append(r.shown[max(len(r.shown)-plansMax+1, 0):], p)
	}
	path, _ := filepath.Abs(filepath.Join(r.apps.dataDir, detailsFile))
	body, _ := json.Marshal(details) // texts can always be encoded
	if !r.closed && len(details.Changes)+len(details.Errors) > 0 && samehost.AwaitDisk(time.Second, func() error { return os.WriteFile(path, body, 0o600) }) == nil {
		reply.Details = path
	}
}

// watchFiles keeps the state machine informed about the files on disk, until ctx ends.
func (r *reloader) watchFiles(ctx context.Context) {
	var next time.Time
	var shown []status.FileProblem
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = time.Second {
		begun, used, problems := time.Now(), r.agent.Config(), r.agent.Status().Files
		if begun.Before(next) && reflect.DeepEqual(problems, shown) { // a new problem may come from an outdated look at the files
			continue
		}
		shown = problems
		var files *Config
		var err error
		if r.opts.ReadConfig != nil {
			files, err = r.opts.ReadConfig()
		}
		description := r.describe(files, err)
		r.mu.Lock()
		if used == r.agent.Config() { // otherwise a reload has told something newer
			r.tell(description)
		}
		r.mu.Unlock()
		next = begun.Add(min(200*time.Since(begun), time.Minute)) // large files take long
	}
}

// programsEvery is how often a standby checks that its programs are still there. With many apps it checks less often.
const programsEvery = 10 * time.Second

// watchPrograms tells the state machine which commands of its standby apps could not start, until ctx ends.
func (r *reloader) watchPrograms(ctx context.Context) {
	self := node.Name(r.opts.Name)
	for pause, brokenBefore := programsEvery, false; bus.SleepToBeat(ctx, pause); {
		begun, used, broken := time.Now(), r.agent.Config(), map[policy.App]string{}
		for _, a := range r.agent.Status().Apps {
			if a.Node == "" || a.Node == self || !slices.Contains(a.StartedOn, self) || r.opts.Apps[string(a.Name)] != nil {
				continue
			}
			if app, ok := used.App(a.Name); ok && len(app.Command) > 0 {
				if err := commandOf(*app).Check(); err != nil {
					broken[a.Name] = err.Error()
				}
			}
		}
		r.mu.Lock()
		if used == r.agent.Config() && (brokenBefore || len(broken) > 0) { // after a reload, the result is outdated
			brokenBefore = len(broken) > 0
			r.agent.Post(machine.ProgramsChecked{Broken: broken})
		}
		r.mu.Unlock()
		pause = max(programsEvery, min(1000*time.Since(begun), 2*time.Minute))
	}
}

// describe compares the node with its files, which are nil if the node has none or can't read them.
func (r *reloader) describe(files *Config, err error) machine.FilesRead {
	used, a := r.agent.Config(), r.authority.Get()
	d := machine.FilesRead{Files: policy.Files{Cookie: a.Fingerprint(), Hashes: used.Compared(node.Name(r.opts.Name), r.lease).Hashed(a.Hasher())}}
	if files != nil && err == nil && r.opts.ReadConfig != nil {
		var plan config.Reload
		plan, err = r.plan(files)
		d.Files.State, d.Specs = plan.FileState(), files.Specs
	}
	if err != nil {
		d.Files.State = policy.FilesBroken
	}
	return d
}

// tell passes news about the files to the state machine. The caller holds r.mu.
func (r *reloader) tell(d machine.FilesRead) {
	if !reflect.DeepEqual(d, r.told) {
		r.told = d
		r.agent.Post(d)
	}
}
