package main

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/config/erlterm"
)

func newErl() *cobra.Command {
	return &cobra.Command{
		Use:   "erl -sname NAME -config FILE [-setcookie COOKIE] [-hidden] [-eval EXPRS]",
		Short: "Run a node, with the flags of the Erlang start script",
		Long: `Runs a node like "regent node", but takes the flags of erl: -sname, -name, -config,
-setcookie, -hidden and -eval. You can give -config several times, and leave off ".config".
All flags of "regent node" work too, with two dashes.

-eval understands application:start/1,2, stop/1, takeover/2, permit/2, load/1,
ensure_all_started/1 and net_kernel:connect_node/1, joined by commas. The node
makes these calls one after the other once it is up. If a call fails,
the node logs the error and makes the next one.

-kernel KEY TERM sets a parameter of kernel, and -regent KEY TERM sets a parameter of
regent. Both count more than the files.

These flags of erl are ignored: -noshell, -noinput, -noinit, -pa, -pz, -mode, -smp
and the emulator's flags, which begin with a plus. These are ignored with a warning:
-detached, -heart, -boot, -proto_dist. All other flags are refused.`,
		Example: `  regent erl -sname node1@lxw -config node1 -config apps -eval "application:start(myapp)"
  regent erl -sname node2 -config node2 --data /var/lib/regent
  regent erl -noshell -sname node3@lxw -config node3 -kernel sync_nodes_timeout 30000`,
		DisableFlagParsing: true, // flags of erl have one dash, which cobra can't parse
		RunE: func(cmd *cobra.Command, args []string) error {
			line, err := parseErl(args)
			if err != nil {
				return withHelp(cmd, err)
			}
			if line.help {
				return cmd.Help()
			}
			o := &line.flags
			o.eval, o.params = line.eval, line.params
			if line.cookie != "" {
				o.cookie.Value, o.cookie.Insecure = line.cookie, true
			}
			for _, w := range line.warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "regent: warning:", w)
			}
			return o.run(cmd)
		},
	}
}

// erlLine is a parsed command line of erl.
type erlLine struct {
	flags    nodeFlags
	cookie   string
	eval     []EvalCall
	params   []Param
	warnings []string
	help     bool
}

// parseErl reads flags of erl (one dash, values up to the next flag) and flags of "regent node"
// (two dashes).
func parseErl(args []string) (*erlLine, *ExitError) {
	l := &erlLine{}
	fs := pflag.NewFlagSet("erl", pflag.ContinueOnError)
	fs.Usage = func() {} // cobra prints the help
	l.flags.bind(fs)
	var long []string
	for len(args) > 0 {
		arg := args[0]
		if isLong(arg) {
			n := longArgs(fs, args)
			long = append(long, args[:n]...)
			args = args[n:]
			continue
		}
		values := upToFlag(args[1:])
		if err := l.flag(arg, values); err != nil {
			return nil, err
		}
		args = args[1+len(values):]
	}
	// Parse the flags of "regent node" last: they override flags with one dash.
	dashed := l.flags.config
	if err := fs.Parse(long); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			return &erlLine{help: true}, nil
		}
		return nil, usage("erl", "%w", err)
	}
	if fs.Changed("config") {
		l.flags.config = append(dashed, l.flags.config...)
	}
	return l, nil
}

func isLong(arg string) bool { return strings.HasPrefix(arg, "--") && len(arg) > 2 }

// longArgs returns how many arguments a flag of "regent node" takes: 2 if its value is a separate
// argument.
func longArgs(fs *pflag.FlagSet, args []string) int {
	name, _, hasValue := strings.Cut(strings.TrimPrefix(args[0], "--"), "=")
	f := fs.Lookup(name)
	if hasValue || f == nil || f.NoOptDefVal != "" || len(args) < 2 {
		return 1
	}
	return 2
}

// upToFlag returns the arguments before the next flag.
func upToFlag(args []string) []string {
	for i, a := range args {
		if len(a) > 1 && (a[0] == '-' || a[0] == '+') {
			return args[:i]
		}
	}
	return args
}

func (l *erlLine) flag(name string, values []string) *ExitError {
	switch name {
	case "-sname":
		return single(name, values, &l.flags.sname)
	case "-name":
		return single(name, values, &l.flags.name)
	case "-setcookie":
		if len(values) == 2 {
			return withErlHint(usage("erl", "-setcookie NODE COOKIE is not understood"), "a cluster has one cookie: -setcookie COOKIE")
		}
		l.warnings = append(l.warnings, "-setcookie is for trying things: other users of this machine can see the cookie, and strangers can guess a short one; otherwise use: regent cookie init")
		return single(name, values, &l.cookie)
	case "-config":
		if len(values) == 0 {
			return usage("erl", "-config needs a file")
		}
		l.flags.config = append(l.flags.config, values...)
		return nil
	case "-eval":
		return l.addEval(values)
	case "-hidden":
		l.flags.Hidden = true
		return none(name, values)
	case "-h", "-help":
		l.help = true
		return nil
	case "-kernel", "-regent":
		return l.addParams(name, values)
	}
	return l.foreign(name, values)
}

// foreign handles flags of erl that regent doesn't have.
func (l *erlLine) foreign(name string, values []string) *ExitError {
	if n, ok := harmless[name]; ok {
		if n >= 0 && len(values) > n {
			return usage("erl", "unexpected argument %q after %s", values[n], name)
		}
		return nil
	}
	if strings.HasPrefix(name, "+") {
		return nil // flag of the emulator
	}
	if why, ok := withoutEffect[name]; ok {
		l.warnings = append(l.warnings, name+" has no effect: "+why)
		if name == "-detached" || name == "-heart" {
			return none(name, values)
		}
		return nil
	}
	if hint, ok := refusedFlags[name]; ok {
		return withErlHint(usage("erl", "%s is not understood", name), hint)
	}
	hint := "of erl's flags these are: -sname -name -config -setcookie -hidden -kernel -eval; node's flags take two dashes"
	if len(values) > 1 && len(values)%2 == 0 {
		hint = "parameters of an application stand in its section of a configuration file; " + hint
	}
	return withErlHint(usage("erl", "%s is not understood", name), hint)
}

// harmless flags are ignored silently. The number is the largest number of values; -1: any number.
var harmless = map[string]int{
	"-noshell": 0, "-noinput": 0, "-noinit": 0, "-nostick": 0, "-init_debug": 0, "-emu_args": 0,
	"-pa": -1, "-pz": -1, "-path": -1, "-mode": 1, "-smp": 1, "-root": 1, "-progname": 1, "-home": 1,
	"-boot_var": -1, "-shutdown_time": 1, "-start_epmd": 1, "-epmd_module": 1, "-connect_all": 1,
}

// withoutEffect are ignored with a warning, because a user may rely on them.
var withoutEffect = map[string]string{
	"-detached":    "the node stays in the foreground; let a supervisor such as systemd run it",
	"-heart":       "a supervisor such as systemd restarts a node that ends",
	"-boot":        "a node has no boot script; --start APP starts an app as soon as it is up",
	"-proto_dist":  "nodes speak NATS with TLS among one another",
	"-dist_listen": "ports come from the configuration; see --listen",
}

// refusedFlags are errors. The text says what to do instead.
var refusedFlags = map[string]string{
	"-s":         "a node runs no Erlang code: start an app with -eval \"application:start(APP)\" or --start APP",
	"-run":       "a node runs no Erlang code: start an app with -eval \"application:start(APP)\" or --start APP",
	"-m":         "a node runs no Erlang code",
	"-remsh":     "there is no shell: see regent status, start, stop, takeover, permit and events",
	"-env":       "set the variable before regent: NAME=VALUE regent erl …",
	"-args_file": "write the flags on the command line; the parameters belong into a configuration file",
	"-extra":     "arguments of an app stand in its definition: apps, args",
}

// addParams reads pairs KEY TERM, as erl does for every application.
func (l *erlLine) addParams(name string, values []string) *ExitError {
	if len(values) == 0 || len(values)%2 != 0 {
		return withErlHint(usage("erl", "%s needs pairs of a key and a term", name), "for example -kernel sync_nodes_timeout 5000")
	}
	for i := 0; i < len(values); i += 2 {
		p := Param{Section: name[1:], Key: values[i], Term: values[i+1]}
		if err := p.check(); err != nil {
			return usage("erl", "%s %s: %w", name, p.Key, err)
		}
		l.params = append(l.params, p)
	}
	return nil
}

func withErlHint(e *ExitError, hint string) *ExitError {
	e.Hint = hint
	return e
}

// single stores the only value of a flag.
func single(name string, values []string, into *string) *ExitError {
	switch {
	case len(values) == 0:
		return usage("erl", "%s needs a value", name)
	case len(values) > 1:
		return usage("erl", "unexpected argument %q after %s %s", values[1], name, values[0])
	case *into != "":
		return usage("erl", "%s is given twice", name)
	}
	*into = values[0]
	return nil
}

func none(name string, values []string) *ExitError {
	if len(values) > 0 {
		return usage("erl", "unexpected argument %q after %s", values[0], name)
	}
	return nil
}

func (l *erlLine) addEval(values []string) *ExitError {
	var expr string
	if err := single("-eval", values, &expr); err != nil {
		return err
	}
	calls, err := parseEval(expr)
	if err != nil {
		return withErlHint(usage("-eval", "%w", err), "it understands "+evalList)
	}
	l.eval = append(l.eval, calls...)
	return nil
}

// Param is an Erlang parameter on the command line: -kernel KEY TERM. It overrides the files.
type Param struct{ Section, Key, Term string }

// name is used in errors, where a file name would be.
func (p Param) name() string { return "-" + p.Section + " " + p.Key }

// check makes sure that Key is one atom and Term is one term, because text inserts both into a
// configuration.
func (p Param) check() error {
	if key, err := oneTerm(p.Key); err != nil || key.Kind != erlterm.Atom {
		return fmt.Errorf("%q is no atom", p.Key)
	}
	_, err := oneTerm(p.Term)
	return err
}

func oneTerm(text string) (erlterm.Term, error) {
	f, err := erlterm.Parse([]byte(text + " ."))
	if e, ok := errors.AsType[*erlterm.Error](err); ok {
		return erlterm.Term{}, fmt.Errorf("column %d of %q: %s", e.Column, text, e.Message)
	}
	if err != nil {
		return erlterm.Term{}, err
	}
	if len(f.Terms) != 1 {
		return erlterm.Term{}, fmt.Errorf("expected one term, found %q", text)
	}
	return f.Terms[0], nil
}

// text returns a configuration with this parameter. The term begins on line 2, see fromParams.
func (p Param) text() string {
	return fmt.Sprintf("[{%s,[{%s,\n%s\n}]}].", p.Section, p.Key, p.Term)
}

// loadConfig reads the files, and then the parameters from the command line.
func loadConfig(files []string, params []Param) (*config.Config, error) {
	texts := map[string]string{}
	names := append([]string(nil), files...)
	for i, p := range params {
		name := fmt.Sprintf("%s\x00%d", p.name(), i) // a file name can't contain a zero byte
		texts[name] = p.text()
		names = append(names, name)
	}
	c, err := config.Load(func(path string) ([]byte, error) {
		if text, ok := texts[path]; ok {
			return []byte(text), nil
		}
		if strings.ContainsRune(path, 0) {
			return nil, fs.ErrNotExist
		}
		return manager.ReadConfigFile(path)
	}, names...)
	if c != nil {
		c.Warnings = fromParams(c.Warnings)
	}
	if ds, ok := errors.AsType[config.Diagnostics](err); ok {
		return nil, config.Diagnostics(fromParams(ds))
	}
	return c, err
}

// fromParams changes positions in the text of a parameter to positions on the command line.
func fromParams(ds []config.Diagnostic) []config.Diagnostic {
	for i := range ds {
		name, _, ours := strings.Cut(ds[i].File, "\x00")
		if !ours {
			continue
		}
		ds[i].File = name
		if ds[i].Line > 1 {
			ds[i].Line--
		} else {
			ds[i].Line, ds[i].Column = 0, 0 // the position is in the key
		}
	}
	return ds
}
