package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
)

// App is the definition of an app, including defaults.
//
// A new key of an app needs, all in this file:
//
//   - a field of App. newDefinition sets the default, unless it is the zero value
//   - an entry in appKeys, which reads and documents it
//   - a line in yamlPrinter.app
//
// If all nodes of a cluster must agree on the key, it also belongs in policy.Spec, Config.Distribute
// and compareSpec, and yamlPrinter.agreed prints it.
type App struct {
	Name        policy.App
	Local       bool     // not in distributed: every node that starts it runs its own copy
	Command     []string // empty: a Go program must register the app
	Env         []Variable
	Dir         string
	User, Group string             // of the process; empty: the node's user, and the main group of the user
	NoLogin     bool               // the app gets no NATS login
	Args        string             // JSON; "": not set
	Type        policy.RestartType // used if a start names no type
	Stop        Stop
	Restart     Restart
	StartPhases []policy.Phase // without those of included apps, see Config.Phases
	Included    []policy.App   // included apps, in the order of their phases

	// These are part of the specification of a distributed app.
	Takeover    policy.TakeoverMode
	FullStart   bool
	OnCrashLoop policy.CrashLoop
}

// Variable is an environment variable of an app.
type Variable struct{ Name, Value string }

// Stop says how to stop an app, and when to kill it.
type Stop struct {
	Signal  string // without "SIG"
	Timeout time.Duration
}

// Restart limits the restarts of an app on the same node: at most Max within the time Within, with
// the pause Backoff before each. After that the app counts as terminated.
type Restart struct {
	Max             int
	Within, Backoff time.Duration
}

// Defaults of an app. Those in rules.go depend on the rules.
const (
	DefaultStopTimeout = 10 * time.Second // how long an app may take to stop

	defaultStopSignal     = "TERM"
	defaultRestartWithin  = 5 * time.Second
	defaultRestartBackoff = 200 * time.Millisecond
)

// definition is an app while the files are read. Each file changes what earlier files say.
type definition struct {
	App
	included []located[policy.App] // becomes App.Included

	// nil: not set. The defaults depend on the rules, which are unknown until all files are read.
	maxRestarts *int
	onCrashLoop *policy.CrashLoop
	fullStart   *bool
}

func newDefinition(app policy.App) definition {
	return definition{App: App{
		Name:     app,
		Local:    true,
		Type:     policy.Temporary,
		Stop:     Stop{defaultStopSignal, DefaultStopTimeout},
		Restart:  Restart{Within: defaultRestartWithin, Backoff: defaultRestartBackoff},
		Takeover: policy.Exclusive,
	}}
}

// complete returns the app with the defaults of the rules. An app with the key start_phases is told
// about every failover, even if the list is empty (OTP: application_controller).
func (def definition) complete(r policy.Rules) App {
	app, defaults := def.App, defaultsOf(r)
	app.Restart.Max = valueOr(def.maxRestarts, defaults.restarts)
	app.OnCrashLoop = valueOr(def.onCrashLoop, defaults.onCrashLoop)
	app.FullStart = app.StartPhases != nil || valueOr(def.fullStart, defaults.fullStart)
	return app
}

func valueOr[T any](p *T, defaultValue T) T {
	if p != nil {
		return *p
	}
	return defaultValue
}

// readApps reads the key apps.
func (d *decoder) readApps(v value) {
	var def definition
	keys := d.appKeys(&def) // once, because it builds much text
	for _, p := range d.pairs(v, "apps") {
		name, ok := d.app(p.key)
		if def = newDefinition(name); d.apps[name] != nil {
			def = *d.apps[name]
		}
		d.object(p.val, theApp, keys...)
		if ok {
			d.apps[name] = new(def)
			d.syntax = v.syntax
		}
	}
}

// theApp is the name of an app's keys in errors.
const theApp = "the app"

// notYet are keys that only later versions support.
var notYet = []string{"health", "ready", "start_timeout", "after", "failback"}

func (d *decoder) appKeys(def *definition) []field {
	return []field{
		{"command", func(v value) { d.command(def, v) }, doc{
			value: "list of strings", meaning: "program and arguments, without a shell. A Go program may register the app instead"}},
		{"env", func(v value) { d.env(def, v) }, doc{
			value: "`NAME: string` each", meaning: "environment variables"}},
		{"dir", func(v value) { storeIfOK(&def.Dir)(d.text(v, "a directory")) }, doc{
			value: "string", defaultValue: "the node's", meaning: "working directory"}},
		{"user", func(v value) { storeIfOK(&def.User)(d.text(v, "a user")) }, doc{
			value: "name", defaultValue: "the node's", meaning: "user as whom the command runs. The node must run as root: [another user](#another-user)"}},
		{"group", func(v value) { storeIfOK(&def.Group)(d.text(v, "a group")) }, doc{
			value: "name", defaultValue: "the user's", meaning: "main group of the command"}},
		{"nats", func(v value) { login, ok := d.bool(v, "nats"); def.NoLogin = ok && !login }, doc{
			value: "`true` or `false`", defaultValue: code(true), meaning: "the app gets [a login for the cluster's NATS](state.md#what-an-app-may-do-in-nats)"}},
		{"args", func(v value) { def.Args = string(v.appendJSON(nil)) }, doc{
			value: "anything", meaning: "the app gets it as JSON"}},
		{"type", func(v value) { storeIfOK(&def.Type)(oneOf(d, v, "type", restartTypes...)) }, doc{
			value: alternatives(restartTypes), defaultValue: code(policy.Temporary),
			meaning: "whether the node ends when the app ends: [types](README.md#what-happens-when-an-app-ends). A start may name another one"}},
		{"takeover", func(v value) { d.takeover(def, v) }, doc{
			value: alternatives(takeoverModes), defaultValue: code(policy.Exclusive),
			meaning: "what happens when a better node of the list comes back. `exclusive`: the old instance stops, then the new one starts there; `never`: the app stays until `regent takeover` moves it. See [state for the next instance](state.md)"}},
		{"stop", func(v value) { d.object(v, "stop", d.stopKeys(def)...) }, doc{
			inner: func() []field { return d.stopKeys(def) }}},
		{"restart", func(v value) { d.object(v, "restart", d.restartKeys(def)...) }, doc{
			inner: func() []field { return d.restartKeys(def) }}},
		{"on_crash_loop", func(v value) {
			if c, ok := oneOf(d, v, "on_crash_loop", crashLoops...); ok {
				def.onCrashLoop = &c
			}
		}, doc{
			value: alternatives(crashLoops), defaultValue: byRules(func(r defaults) any { return r.onCrashLoop }),
			meaning: "what happens when the app has ended abnormally more than `restart.max` times within `restart.within`. `next_node`: the next node of its list tries; `stop`: the app is stopped in the whole cluster. It has no effect on `permanent` and `transient` apps, which [end their node](README.md#what-happens-when-an-app-ends), and on local apps"}},
		{"start_phases", func(v value) { d.startPhases(def, v) }, doc{
			value: "list of names, or of `{Name, Args}` (YAML: `{name: args}`)", meaning: "start phases, in order"}},
		{"included_applications", func(v value) { d.included(def, v) }, doc{
			value: "list of apps", meaning: "apps that this one starts as [parts of itself](README.md#start-types-and-phases)"}},
		{"start_type", func(v value) { d.startType(def, v) }, doc{
			value: alternatives(startTypes), defaultValue: byRules(func(r defaults) any { return startTypeText(r.fullStart) }),
			meaning: "`full`: an app is always told that a failover has started it; `otp`: only an app with start phases is told"}},
	}
}

// Values that these keys may have.
var (
	restartTypes  = []policy.RestartType{policy.Permanent, policy.Transient, policy.Temporary}
	takeoverModes = []policy.TakeoverMode{policy.Exclusive, policy.Never}
	crashLoops    = []policy.CrashLoop{policy.CrashNextNode, policy.CrashStop}
	startTypes    = []string{startFull, startOTP}
)

func (d *decoder) command(def *definition, v value) {
	items, ok := v.list()
	if !ok {
		hint := ""
		if v.kind == kindText {
			hint = "there is no shell: write each argument by itself, or [\"/bin/sh\", \"-c\", \"...\"]"
		}
		d.errorf(v.at, hint, "expected a list of strings for command, found %v", v)
		return
	}
	if len(items) == 0 {
		d.errorf(v.at, "", "command is empty")
		return
	}
	var args []string
	for i, item := range items {
		read := d.anyText
		if i == 0 {
			read = d.text
		}
		s, ok := read(item, "a string of the command")
		if !ok {
			return
		}
		args = append(args, s)
	}
	def.Command = args
}

func (d *decoder) env(def *definition, v value) {
	for _, p := range d.pairs(v, "env") {
		name, ok := d.text(p.key, "the name of a variable")
		val, ok2 := d.anyText(p.val, "a string for the variable")
		switch {
		case !ok || !ok2:
		case strings.Contains(name, "="):
			d.errorf(p.key.at, "", "invalid name of a variable: %s", quote(name))
		default:
			if strings.HasPrefix(name, "REGENT_") {
				d.warnf(p.key.at, "", "%s may be replaced: names with REGENT_ are set for every app", clip(name))
			}
			def.Env = append(def.Env, Variable{name, val})
		}
	}
	def.Env = combine(def.Env, func(a, b Variable) int { return strings.Compare(a.Name, b.Name) }, replace)
}

// oneOf reads a value that must be one of words.
func oneOf[T ~string](d *decoder, v value, what string, words ...T) (T, bool) {
	s, ok := v.str()
	if ok && slices.Contains(words, T(s)) {
		return T(s), true
	}
	var names []string
	for _, w := range words {
		names = append(names, string(w))
	}
	d.errorf(v.at, "", "expected %s for %s, found %v", joinOr(names), what, v)
	return "", false
}

func (d *decoder) takeover(def *definition, v value) {
	if s, _ := v.str(); s == "overlap" { // OTP does this, so users may expect it
		d.errorf(v.at, "remove the key, or write takeover: exclusive (the old copy stops, then the new one starts); docs/state.md says how the new one gets its state",
			"takeover overlap does not exist: regent never runs two copies of an app")
		return
	}
	storeIfOK(&def.Takeover)(oneOf(d, v, "takeover", takeoverModes...))
}

// Values of start_type. full: an app is told about every failover. otp: only an app with start
// phases is told.
const (
	startFull = "full"
	startOTP  = "otp"
)

func (d *decoder) startType(def *definition, v value) {
	if s, ok := oneOf(d, v, "start_type", startTypes...); ok {
		def.fullStart = new(s == startFull)
	}
}

// signals are the allowed values of stop.signal.
var signals = []string{"TERM", "INT", "QUIT", "HUP", "USR1", "USR2", "ABRT", "ALRM", "PIPE", "WINCH", "KILL"}

func (d *decoder) stopKeys(def *definition) []field {
	return []field{
		{"signal", func(v value) {
			if s, ok := v.str(); ok {
				v.text = strings.TrimPrefix(s, "SIG")
			}
			storeIfOK(&def.Stop.Signal)(oneOf(d, v, "stop.signal", signals...))
		}, doc{value: alternatives(signals), defaultValue: code(defaultStopSignal), meaning: "asks the app to stop"}},
		{"timeout", func(v value) {
			storeIfOK(&def.Stop.Timeout)(d.duration(v, "stop.timeout", time.Millisecond, 0))
		}, doc{value: "duration", defaultValue: code(DefaultStopTimeout), meaning: "the app is killed if it has not stopped by then"}},
	}
}

// restartsMax is much higher than any useful value.
const restartsMax = 1_000_000

func (d *decoder) restartKeys(def *definition) []field {
	return []field{
		{"max", func(v value) {
			if n, ok := d.integer(v, "restart.max", 0, restartsMax); ok {
				def.maxRestarts = &n
			}
		}, doc{value: "integer", defaultValue: byRules(func(r defaults) any { return r.restarts }),
			meaning: "how often an app that ends abnormally is restarted on the same node"}},
		{"within", func(v value) {
			storeIfOK(&def.Restart.Within)(d.duration(v, "restart.within", time.Millisecond, time.Millisecond))
		}, doc{value: "duration", defaultValue: code(defaultRestartWithin), meaning: "the time in which `restart.max` is counted, without the pauses before restarts. A restart that fails counts too"}},
		{"backoff", func(v value) {
			storeIfOK(&def.Restart.Backoff)(d.duration(v, "restart.backoff", time.Millisecond, 0))
		}, doc{value: "duration", defaultValue: code(defaultRestartBackoff), meaning: "pause before the first restart; it doubles with each further one"}},
	}
}

func (d *decoder) startPhases(def *definition, v value) {
	items, ok := d.list(v, "a list of start phases")
	if !ok {
		return
	}
	if len(items) > phasesMax {
		d.errorf(items[phasesMax].at, "", "more than %d start phases", phasesMax)
		return
	}
	phases := []policy.Phase{}
	seen := map[string]bool{}
	for _, item := range items {
		p, at, ok := d.phase(item)
		switch {
		case !ok:
			continue
		case seen[p.Name]:
			d.errorf(at, "", "start phase %s is repeated", clip(p.Name))
			continue
		}
		seen[p.Name] = true
		phases = append(phases, p)
	}
	def.StartPhases = phases
}

// phase reads a name, or a name with arguments: {Name, Args} in Erlang, a mapping with one key in
// YAML.
func (d *decoder) phase(v value) (policy.Phase, Position, bool) {
	name, args := v, ""
	switch {
	case v.kind == kindTuple && len(v.items) == 2:
		name, args = v.items[0], string(v.items[1].appendJSON(nil))
	case v.kind == kindMap && len(v.pairs) == 1:
		name, args = v.pairs[0].key, string(v.pairs[0].val.appendJSON(nil))
	}
	s, ok := d.text(name, "the name of a start phase")
	return policy.Phase{Name: s, Args: args}, name.at, ok
}

func (y *yamlPrinter) app(c *Config, a App) {
	y.line(1, string(a.Name), "")
	if len(a.Command) > 0 {
		y.line(2, "command", yamlList(a.Command))
	}
	y.block(2, "env", len(a.Env), func(i int) { y.line(3, a.Env[i].Name, scalar(a.Env[i].Value)) })
	y.text(2, "dir", a.Dir)
	y.text(2, "user", a.User)
	y.text(2, "group", a.Group)
	if a.NoLogin {
		y.line(2, "nats", "false")
	}
	if a.Args != "" {
		y.line(2, "args", a.Args)
	}
	y.line(2, "type", string(a.Type))
	y.line(2, "stop", fmt.Sprintf("{signal: %s, timeout: %v}", a.Stop.Signal, a.Stop.Timeout))
	y.line(2, "restart", fmt.Sprintf("{max: %d, within: %v, backoff: %v}", a.Restart.Max, a.Restart.Within, a.Restart.Backoff))
	if len(a.Included) > 0 {
		y.line(2, "included_applications", yamlList(a.Included))
	}
	s := c.Distribute(a.Name, 0, nil)
	y.agreed(&s)
}

// agreed prints those keys of an app on which the nodes must agree.
func (y *yamlPrinter) agreed(s *policy.Spec) {
	y.line(2, "takeover", string(s.Takeover))
	y.line(2, "on_crash_loop", string(s.OnCrashLoop))
	y.line(2, "start_type", startTypeText(s.FullStart))
	if s.StartPhases != nil {
		y.line(2, "start_phases", yamlPhases(s.StartPhases))
	}
}
