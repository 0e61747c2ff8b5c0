package apps

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

const (
	plansMax    = 16              // plans that wait for a confirmation
	readFileMax = 5 * time.Second // a file may be on a mount that hangs
	byApply     = "-apply"        // ends the name of a plan: see config.Survey.ApplyPlan
	detailsFile = "reload.json"   // in the data directory; see service.ReloadReply.Details
)

// ReloadSettings are what a Reloader needs.
type ReloadSettings struct {
	Runners    *Runners
	ReadConfig func() (*config.Config, error) // may be nil
	Agent      *agent.Agent
	Roster     *roster.Roster
	Booted     *config.Config // as the files had it at the boot
	TryBoot    func(context.Context, *config.Config) (applying.Trial, error)

	Hidden, External bool
	AppliesItself    bool // see machine.FilesRead
}

// Reloader gives a running node a new configuration. config.PlanReload decides what changes.
type Reloader struct {
	ReloadSettings

	mu     sync.Mutex // also for the fields of Runners
	shown  []shownPlan
	told   machine.FilesRead // what the state machine knows
	closed bool

	replaced map[string]policy.Replacement // as in replacedFile
	unloaded map[string]string             // see missed.NoteReturns

	stopped []stoppedUnit // see remarkUnstarted
	applies atomic.Int32  // see expectStart

	notes   unitNotes
	escapes map[policy.App]string // the remarks of remarkEscape

	watched  sync.Map // policy.App → *watched
	userDirs workload.UserDirs

	printing sync.Mutex
	printer  config.Printer

	loads     loads
	reception reception
	rechecks  rechecks

	files   atomic.Pointer[config.Config] // of the latest plan
	planned chan struct{}                 // wakes watchForeignMounts
}

// shownPlan keeps the files as an operator has seen them. They may change while the operator decides.
type shownPlan struct {
	id          string
	from, files *config.Config
}

// NewReloader returns a Reloader. It changes the Runners, so call their method First before.
func NewReloader(s ReloadSettings) *Reloader {
	return &Reloader{ReloadSettings: s, planned: make(chan struct{}, 1), replaced: readReplaced(s.Runners)}
}

// Close makes later reloads fail with agent.ErrEnded.
func (r *Reloader) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// Plan compares the running node with c. The error wraps ErrConfig: the node must not use c.
func (r *Reloader) Plan(c *config.Config) (config.Reload, error) {
	if c == nil {
		return config.Reload{}, fmt.Errorf("%w: no configuration", ErrConfig)
	}
	for _, w := range c.Warnings {
		if w.BarsReload() {
			return config.Reload{}, fmt.Errorf("%w: %w", ErrConfig, w)
		}
	}
	plan, err := r.plan(c)
	if err == nil {
		plan.Changes = append(plan.Changes, r.filesAsData(c, plan.Changes)...)
	}
	return plan, err
}

// plan accepts all that a boot accepts.
func (r *Reloader) plan(c *config.Config) (config.Reload, error) {
	self, st := r.Roster.Self, r.Agent.Status()
	c = WithOneshots(r.withOwnJobs(c), r.Agent.Config())
	_, badLease := c.Timing(r.External)
	if err := cmp.Or(c.CheckNode(self, r.Hidden), badLease); err != nil {
		return config.Reload{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	r.files.Store(c)
	async.Offer(r.planned, struct{}{})
	running := config.Running{Config: r.Agent.Config(), Lease: r.Runners.Guard.Lease, Specs: st.Specs, FirstVoters: st.FirstVoters, Voters: r.Roster.Get().Target(), Runs: st.Instances}
	if !r.External {
		running.Addresses = r.Roster.FixedAddresses()
	}
	for _, a := range st.Apps {
		if slices.Contains(a.StartedOn, self) {
			running.Started = append(running.Started, a.Name)
		}
	}
	for name := range r.Runners.defs.InGo {
		running.InGo = append(running.InGo, policy.App(name))
	}
	running.Check = func(app config.App) error {
		def := r.Runners.definition(c, app)
		def.Runs = slices.Contains(st.Instances, app.Name)
		w := workload.Of(def)
		if err := w.Refusal(); err != nil || !c.MayRunOn(app.Name, self) {
			return err
		}
		if err := checkDataKind(w); err != nil {
			return fmt.Errorf("%w: %w", config.ErrMachine, err)
		}
		return samehost.AwaitDisk(examineLimit(app), func() error {
			problems := w.ProblemsAfterFirstCopy()
			if len(problems) > 0 && slices.Contains([]string{"unit", "compose", "mount", "floating_ip", "copy_every"}, problems[0].Key) {
				return fmt.Errorf("%w: %w", config.ErrMachine, problems.Err())
			}
			if len(problems) > 0 && problems[0].Key == "limits" {
				return fmt.Errorf("%w. If these are the node's first limits, restart the node", problems.Err())
			}
			if len(problems) == 0 && def.Runs {
				return r.checkData(c, app)
			}
			return problems.Err()
		})
	}
	plan := config.PlanReload(running, c)
	plan.Changes = append(plan.Changes, applying.UnusableJoins(self, running, c, plan.Changes)...)
	return plan, nil
}

func (r *Reloader) withOwnJobs(c *config.Config) *config.Config {
	if r.External || r.Hidden {
		return c
	}
	return c.WithOwnJobs(r.Roster.Self)
}

// examineLimit gives a project more time, because each look at it runs compose several times.
func examineLimit(app config.App) time.Duration {
	if app.Compose != "" {
		return 3 * readFileMax
	}
	return readFileMax
}

// CheckRestart returns why an app that runs here could not start again.
func (r *Reloader) CheckRestart(name policy.App) error {
	if !slices.Contains(r.Agent.Status().Instances, name) {
		return nil
	}
	c := r.Agent.Config()
	members := c.Together(name) // they restart together
	if len(members) == 0 {
		members = []policy.App{name}
	}
	return cmp.Or(async.Map(members, func(member policy.App) error {
		app, configured := c.App(member)
		if !configured || member != name && app.Schedule.IsSet() { // what a job lacks fails only its runs
			return nil
		}
		def := r.Runners.definition(c, *app)
		def.Runs = true
		return awaitImages(*app, func() error {
			return samehost.AwaitDisk(examineLimit(*app), func() error { return workload.Of(def).Problems().OfStart().Err() })
		})
	})...)
}

// pullMax is how long a restart waits for an image.
const pullMax = 20 * time.Second

// awaitImages repeats check() while an image is missing that the app's check "eligible" pulls. So a restart may follow an edit at once.
func awaitImages(app config.App, check func() error) error {
	pulls := slices.Contains(strings.Fields(strings.Join(app.Checks.Eligible.Exec, " ")), "pull")
	for began := time.Now(); ; time.Sleep(time.Second) {
		if err := check(); !pulls || !errors.Is(err, workload.ErrNoImage) || time.Since(began) > pullMax {
			return err
		}
	}
}

// Reload applies c, and waits for the restarts. If from is not nil, the node must still use that configuration.
func (r *Reloader) Reload(ctx context.Context, c, from *config.Config) ([]config.Change, error) {
	return r.reload(ctx, c, from, false)
}

// reload is like Reload. A change that is meant for all nodes makes the old settings outdated everywhere.
func (r *Reloader) reload(ctx context.Context, c, from *config.Config, everywhere bool) ([]config.Change, error) {
	if everywhere {
		defer r.expectStart()()
	}
	changes, await, err := r.apply(ctx, c, from, everywhere)
	if err == nil {
		r.noteInUse(c)
		err = await()
	}
	return changes, err
}

func (r *Reloader) apply(ctx context.Context, c, from *config.Config, everywhere bool) (_ []config.Change, await func() error, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	plan, err := r.Plan(c)
	switch {
	case r.closed:
		return nil, nil, agent.ErrEnded
	case err != nil:
		return nil, nil, err
	case from != nil && from != r.Agent.Config() && plan.FileState() == policy.FilesChanged:
		return nil, nil, service.Errorf(service.CodeRefused, "somebody else has reloaded this node meanwhile. Run the command again")
	}
	if err := r.Runners.Dirs.prepareOtherUsers(plan.Config); err != nil {
		return nil, nil, err
	}
	for _, u := range r.runningUnits(c, plan.Config) {
		r.stopped = append(r.stopped, stoppedUnit{u, time.Now()})
	}
	awaitStorage := r.renewStorage(r.Runners.defs.Config, plan.Config)
	r.Roster.Reload(plan.Config)
	r.Runners.defs.Config = plan.Config
	r.Runners.makeRunners()
	configs, defs := r.Runners.describe()
	r.record(plan.Changes)
	for _, w := range c.WarningsAndRefusals() {
		r.Runners.Log.Warn("reload: "+w.Message, "at", w.Position.String(), "hint", w.Hint)
	}
	keepers := slices.Collect(maps.Values(r.Runners.units))
	before := r.inUse()
	restarted := r.Agent.Reload(ctx, machine.Reload{Apps: configs, Renewed: plan.Renewed}, defs)
	r.Runners.Copies.Reloaded()
	if everywhere {
		r.noteApply(c, before)
	}
	r.tell(r.describe(c, nil))
	return plan.Changes, func() error {
		defer func() { async.ReceiveWithin(ctx, async.Go(r.noteOwners), readFileMax) }() // a release may follow at once
		defer r.Agent.AwaitStatus(ctx)                                                   // the caller looks for the remarks of the keepers
		defer awaitStorage(ctx)
		restartErr := restarted()
		adoptErr := awaitAdoptions(ctx, keepers) // also after a failed restart
		return cmp.Or(restartErr, adoptErr)
	}, nil
}

// record writes the changes into the node's log, and their keys into the history.
func (r *Reloader) record(changes []config.Change) {
	var keys []string
	for _, c := range changes {
		if c.Effect.Applies() {
			keys = append(keys, c.Key)
			r.Runners.Log.Info("reload", "key", c.Key, "effect", string(c.Effect), "change", c.ForLog())
		} else {
			r.Runners.Log.Warn("reload: not applied", "key", c.Key, "change", c.ForLog(), "hint", c.Advice)
		}
	}
	const keysMax = 20
	if len(keys) > keysMax {
		keys = append(keys[:keysMax], fmt.Sprintf("and %d more", len(keys)-keysMax))
	}
	if len(keys) > 0 {
		r.Agent.Note(audit.Event{Type: audit.Config, Node: r.Roster.Self, Detail: "reloaded: " + strings.Join(keys, ", ")})
	} else if len(changes) == 0 {
		r.Runners.Log.Info("reload: no change")
	}
}

// Serve answers a request. Without the ID of a plan, it reads the files and makes a plan.
func (r *Reloader) Serve(ctx context.Context, id string) (reply service.ReloadReply, err error) {
	a := r.Roster.Keys.Get()
	reply.Cookie = a.Fingerprint()
	reply.Hashes = r.ownSettings(r.Agent.Config()).Hashed(a.Hasher())
	if id != "" {
		reply.Changes, err = r.confirm(ctx, id)
		if errors.Is(err, machine.RefuseFailed) {
			reply.Failure = err.Error()
			err = nil
		}
	} else if r.ReadConfig != nil {
		r.show(ctx, &reply)
	}
	reply.Changes = append([]config.Change{}, reply.Changes...)
	for i := range reply.Changes {
		reply.Changes[i].Detail = ""
	}
	return reply, err
}

func (r *Reloader) confirm(ctx context.Context, id string) ([]config.Change, error) {
	r.mu.Lock()
	shown := slices.Clone(r.shown)
	r.mu.Unlock()
	id, everywhere := strings.CutSuffix(id, byApply)
	i := slices.IndexFunc(shown, func(p shownPlan) bool { return p.id == id })
	if i < 0 {
		return nil, service.Errorf(service.CodeRefused, "the node no longer has this plan. Run the command again")
	}
	return r.reload(ctx, shown[i].files, shown[i].from, everywhere)
}

// show puts a new plan into the reply. Values and error messages may quote secrets, so they go only into a file.
func (r *Reloader) show(ctx context.Context, reply *service.ReloadReply) {
	p := shownPlan{id: rand.Text(), from: r.Agent.Config()}
	read := make(chan *config.Config, 1)
	err := samehost.AwaitDisk(readFileMax, func() error {
		c, err := r.ReadConfig()
		read <- c
		return err
	})
	var plan config.Reload
	if err == nil {
		p.files = <-read
		plan, err = r.Plan(p.files)
	}
	details := service.ReloadReply{Plan: p.id, Changes: plan.Changes}
	reply.Plan, reply.Changes = p.id, plan.Changes
	if err != nil {
		r.Runners.Log.Warn("reload: the configuration has errors", "err", err)
		reply.Errors, details.Errors = config.DescribeErrors(err)
	} else {
		reply.Files = r.survey(r.withOwnJobs(p.files), plan)
		reply.Files.ApplyPlan = p.id + byApply
		if details.Boot = r.tryChanged(ctx, p.files, plan); details.Boot != nil {
			reply.Boot = new(applying.WithCause(*details.Boot, "the log of that node has the cause"))
		}
	}
	if err != nil || len(plan.Changes) > 0 {
		reply.Edited = r.editedFile()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		r.shown = append(r.shown[max(len(r.shown)-plansMax+1, 0):], p)
	}
	path, _ := filepath.Abs(filepath.Join(r.Runners.Dirs.data, detailsFile))
	body, _ := json.Marshal(details) // texts can always be encoded
	if !r.closed && len(details.Changes)+len(details.Errors) > 0 && samehost.AwaitDisk(time.Second, func() error { return os.WriteFile(path, body, 0o600) }) == nil {
		reply.Details = path
	}
}

// tryChanged tries a boot with the files, unless they only change apps that a reload applies.
func (r *Reloader) tryChanged(ctx context.Context, files *config.Config, plan config.Reload) *applying.Trial {
	mayHarmBoot := func(c config.Change) bool { return c.Effect == config.NotApplied || !strings.HasPrefix(c.Key, "apps.") }
	if r.TryBoot == nil || !slices.ContainsFunc(plan.Changes, mayHarmBoot) {
		return nil
	}
	trial, err := r.TryBoot(ctx, files)
	if err != nil {
		trial.Refuse("%v", err)
	}
	for _, o := range trial.Objections {
		if o.Awaits == (applying.Listener{}) { // only the command knows whether another node will listen there
			r.Runners.Log.Warn("reload: the next boot may fail with the present files", "cause", o.Cause)
		} else {
			r.Runners.Log.Info("reload: the next boot needs another node", "cause", o.Cause)
		}
	}
	return &trial
}

// untouchedEvery is how often the node reads files that look as before, and that it agrees with.
const untouchedEvery = 10 * time.Second

// stampOf changes when somebody edits a file of c, or when the cookie changes. It is empty if c has no files on disk.
func stampOf(c *config.Config, cookie string) (stamp string) {
	for _, name := range c.Files() {
		if info, err := os.Stat(name); err == nil {
			stamp += fmt.Sprintln(name, info.Size(), info.Mode(), info.ModTime().UnixNano(), cookie)
		}
	}
	return stamp
}

// WatchFiles keeps the state machine informed about the files on disk, and about the units that they leave stopped, until ctx ends.
func (r *Reloader) WatchFiles(ctx context.Context) {
	go r.watchUnits(ctx)
	go r.watchOwners(ctx)
	go r.noteBoot(ctx)
	r.mu.Lock()
	r.tell(r.describe(nil, nil)) // the node must know its hashes before it asks for an app, and the files may be slow
	r.mu.Unlock()
	var next, trusted time.Time
	var shown []status.FileProblem
	var seen string
	for pause := time.Nanosecond; bus.SleepToBeat(ctx, pause); pause = time.Second {
		begun, used, problems := time.Now(), r.Agent.Config(), r.Agent.Status().Files
		stamp := stampOf(used, r.Roster.Keys.Get().Fingerprint())
		if (begun.Before(next) || begun.Before(trusted) && stamp == seen) && reflect.DeepEqual(problems, shown) { // a new problem may come from an outdated look at the files
			continue
		}
		shown, seen, trusted = problems, stamp, begun
		var files *config.Config
		var err error
		if r.ReadConfig != nil {
			files, err = r.ReadConfig()
		}
		description := r.describe(files, err)
		r.mu.Lock()
		if used == r.Agent.Config() { // otherwise a reload has told something newer
			r.tell(description)
		}
		r.mu.Unlock()
		next = begun.Add(min(200*time.Since(begun), time.Minute)) // large files take long
		if stamp != "" && description.Files.State == "" && len(problems) == 0 {
			trusted = begun.Add(untouchedEvery)
		}
	}
}

// filesDescription is the result of a look at the files.
type filesDescription struct {
	machine.FilesRead
	unloaded map[string]string // see missed.NoteReturns
}

// describe compares the node with its files, which are nil if the node has none or can't read them.
func (r *Reloader) describe(files *config.Config, err error) filesDescription {
	d := filesDescription{FilesRead: machine.FilesRead{Files: r.inUse()}}
	d.AppliesItself, d.Files.Unread = r.AppliesItself, r.ReadConfig == nil
	if d.Files.Unread && !r.AppliesItself {
		st := r.Agent.Status()
		d.Specs = r.Agent.Config().SpecsBeside(st.Specs, st.FirstVoters)
	}
	if files != nil && err == nil && r.ReadConfig != nil {
		var plan config.Reload
		plan, err = r.plan(files)
		st := r.Agent.Status()
		d.Files.State, d.Specs = plan.FileState(), files.SpecsBeside(st.Specs, st.FirstVoters)
		if err == nil && d.Files.State == policy.FilesChanged {
			d.unloaded = r.leftBy(plan.Config)
		}
	}
	if err != nil {
		d.Files.State = policy.FilesBroken
	}
	return d
}

// inUse returns the hashes of the settings that the node uses.
func (r *Reloader) inUse() policy.Files { return r.hashesOf(r.Agent.Config()) }

func (r *Reloader) hashesOf(c *config.Config) policy.Files {
	a := r.Roster.Keys.Get()
	r.printing.Lock()
	defer r.printing.Unlock()
	return policy.Files{Cookie: a.Fingerprint(), Hashes: r.printer.Compared(c, r.Roster.Self, r.Runners.Guard.Lease).Hashed(a.Hasher())}
}

func (r *Reloader) ownSettings(c *config.Config) config.Settings {
	r.printing.Lock()
	defer r.printing.Unlock()
	return r.printer.OwnSettings(c)
}

// tell passes news about the files to the state machine. The caller holds r.mu.
func (r *Reloader) tell(d filesDescription) {
	d.Files.Replaced = r.replaced
	if len(r.unloaded) > 0 {
		r.unloaded = applying.WithoutMissed(r.unloaded, r.Roster.Self, r.Agent.Status().Files)
	}
	missed.NoteReturns(&d.Files, r.unloaded, policy.TimeOf(time.Now()))
	if d.Files.State == "" || d.Files.State == policy.FilesChanged {
		r.unloaded = d.unloaded
	}
	missed.KeepValid(&d.Files)
	r.saveReplaced(d.Files.Replaced)
	if !reflect.DeepEqual(d.FilesRead, r.told) {
		r.told = d.FilesRead
		r.Agent.Post(d.FilesRead)
	}
}
