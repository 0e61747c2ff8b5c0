package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/config"
)

func newErl() *cobra.Command {
	return &cobra.Command{
		Use:   "erl -sname NAME -config FILE [-setcookie COOKIE] [-hidden] [-eval EXPRS]",
		Short: "Run a node, with the flags of the Erlang start script",
		Long: `Runs a node like "regent node", but takes the flags of erl: -sname, -name, -config,
-setcookie, -hidden and -eval. You can give -config several times, and leave off ".config".
All flags of "regent node" work too, with two dashes.

-eval understands application:start/1,2, stop/1, takeover/2, permit/2, load/1,2,
ensure_all_started/1 and net_kernel:connect_node/1, joined by commas. The node
makes these calls one after the other once it is up. If a call fails,
the node logs the error and continues with the next call.

-kernel KEY TERM sets a parameter of kernel, and -regent KEY TERM sets a parameter of
regent. Both override the files.

These flags of erl are ignored: -noshell, -noinput, -noinit, -pa, -pz, -mode, -smp
and the emulator's flags, which begin with a plus. These are ignored with a warning:
-detached, -heart, -boot, -proto_dist. All other flags are refused.`,
		Example: `  regent erl -sname regent@a -config a -config apps -eval "application:start(myapp)"
  regent erl -sname regent -config b --data /var/lib/regent
  regent erl -noshell -sname regent@c -config c -kernel sync_nodes_timeout 30000`,
		Args:               cobra.ArbitraryArgs,
		DisableFlagParsing: true, // flags of erl have one dash, which cobra can't parse
		RunE: func(cmd *cobra.Command, args []string) error {
			line, err := parseErl(args)
			if err != nil {
				return withHelp(cmd, err)
			}
			if line.help {
				return cmd.Help()
			}
			for _, w := range line.warnings {
				warnf(cmd, "%v", w)
			}
			return line.flags.run(cmd)
		},
	}
}

// erlLine is a parsed command line of erl.
type erlLine struct {
	flags    nodeFlags
	warnings []string
	help     bool
}

// parseErl reads flags of erl (one dash, values up to the next flag) and flags of "regent node"
// (two dashes).
func parseErl(args []string) (*erlLine, *remote.Error) {
	l := &erlLine{}
	fs := pflag.NewFlagSet("erl", pflag.ContinueOnError)
	fs.Usage = func() {} // cobra prints the help
	l.flags.bind(fs)
	var long []string
	for len(args) > 0 {
		n := flagLength(fs, args)
		if strings.HasPrefix(args[0], "--") && args[0] != "--" {
			long = append(long, args[:n]...)
		} else if err := l.flag(args[0], args[1:n]); err != nil {
			return nil, err
		}
		args = args[n:]
	}
	// Parse the flags of "regent node" last: they override flags with one dash.
	oneDashFiles := l.flags.config
	if err := fs.Parse(long); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			return &erlLine{help: true}, nil
		}
		return nil, usage("erl", "%w", err)
	}
	if l.flags.cookie.Value != "" {
		l.flags.cookie.Insecure = true // -setcookie accepts a weak cookie, with a warning
	}
	if fs.Changed("config") {
		l.flags.config = append(oneDashFiles, l.flags.config...)
	}
	return l, nil
}

// flagLength returns how many arguments belong to the first flag, including the flag itself.
func flagLength(fs *pflag.FlagSet, args []string) int {
	if name, long := strings.CutPrefix(args[0], "--"); long {
		if f := fs.Lookup(name); f != nil && f.NoOptDefVal == "" {
			return min(2, len(args))
		}
		return 1
	}
	isFlag := func(arg string) bool { return len(arg) > 1 && (arg[0] == '-' || arg[0] == '+') }
	if i := slices.IndexFunc(args[1:], isFlag); i >= 0 {
		return 1 + i
	}
	return len(args)
}

func (l *erlLine) flag(name string, values []string) *remote.Error {
	switch name {
	case "-sname":
		return singleValue(name, values, &l.flags.sname)
	case "-name":
		return singleValue(name, values, &l.flags.name)
	case "-setcookie":
		if len(values) == 2 {
			return notUnderstoodError("-setcookie NODE COOKIE", "a cluster has one cookie: -setcookie COOKIE")
		}
		l.warnings = append(l.warnings, "-setcookie is for trying things: other users of this machine can see the cookie, "+
			"and strangers can guess a short one. For real use, run: regent cookie init")
		return singleValue(name, values, &l.flags.cookie.Value)
	case "-config":
		if len(values) == 0 {
			return usage("erl", "-config needs a file")
		}
		l.flags.config = append(l.flags.config, values...)
	case "-eval":
		return l.addEval(values)
	case "-kernel", "-regent":
		return l.addParams(name, values)
	case "-hidden":
		l.flags.Hidden = true
		return atMostValues(0, name, values)
	case "-h", "-help":
		l.help = true
	default:
		return l.otherFlag(name, values)
	}
	return nil
}

// otherFlag ignores or refuses a flag of erl that regent doesn't have.
func (l *erlLine) otherFlag(name string, values []string) *remote.Error {
	if why, ok := ignoredWithWarning[name]; ok {
		l.warnings = append(l.warnings, name+" has no effect: "+why)
	}
	switch name {
	case "-noshell", "-noinput", "-noinit", "-nostick", "-init_debug", "-emu_args", "-detached", "-heart":
		return atMostValues(0, name, values)
	case "-mode", "-smp", "-root", "-progname", "-home", "-shutdown_time", "-start_epmd", "-epmd_module", "-connect_all":
		return atMostValues(1, name, values)
	case "-pa", "-pz", "-path", "-boot_var", "-boot", "-proto_dist", "-dist_listen":
		return nil
	case "-s", "-run", "-m":
		return notUnderstoodError(name, `a node runs no Erlang code: start an app with -eval "application:start(APP)" or --start APP`)
	case "-remsh":
		return notUnderstoodError(name, "run: regent remsh NODE, or regent status")
	case "-env":
		return notUnderstoodError(name, "set the variable before regent: NAME=VALUE regent erl …")
	case "-args_file":
		return notUnderstoodError(name, "put the flags on the command line, and the parameters into a configuration file")
	case "-extra":
		return notUnderstoodError(name, "put the arguments of an app under its key args in a configuration file")
	}
	if strings.HasPrefix(name, "+") {
		return nil // ignore flags of the Erlang VM
	}
	hint := "regent knows -sname -name -config -setcookie -hidden -kernel -eval; the flags of regent node take two dashes"
	if len(values) > 1 && len(values)%2 == 0 {
		hint = "put the parameters of an application into its section of a configuration file; " + hint
	}
	return notUnderstoodError(name, hint)
}

// ignoredWithWarning lists the erl flags that regent ignores but warns about, because a user may rely on
// them.
var ignoredWithWarning = map[string]string{
	"-detached":    "the node stays in the foreground; let a supervisor such as systemd run it",
	"-heart":       "a supervisor such as systemd restarts a node that ends",
	"-boot":        "a node has no boot script; --start APP starts an app as soon as the node is up",
	"-proto_dist":  "nodes always use NATS with TLS",
	"-dist_listen": "ports come from the configuration; see --listen",
}

// addParams parses the values of a flag as KEY TERM pairs.
func (l *erlLine) addParams(name string, values []string) *remote.Error {
	if len(values) == 0 || len(values)%2 != 0 {
		return usage("erl", "%s needs pairs of a key and a term", name).WithHint("for example -kernel sync_nodes_timeout 5000")
	}
	for pair := range slices.Chunk(values, 2) {
		p, err := config.ParseParam(name[1:], pair[0], pair[1])
		if err != nil {
			return usage("erl", "%s %s: %w", name, pair[0], err)
		}
		l.flags.params = append(l.flags.params, p)
	}
	return nil
}

func (l *erlLine) addEval(values []string) *remote.Error {
	var expr string
	if err := singleValue("-eval", values, &expr); err != nil {
		return err
	}
	calls, err := parseEval(expr)
	if err != nil {
		return &remote.Error{Code: exitUsage, What: "-eval", Err: err, Hint: "-eval understands " + evalList}
	}
	l.flags.eval = append(l.flags.eval, calls...)
	return nil
}

func notUnderstoodError(flag, hint string) *remote.Error {
	return usage("erl", "%s is not understood", flag).WithHint(hint)
}

func singleValue(name string, values []string, dst *string) *remote.Error {
	switch {
	case len(values) == 0:
		return usage("erl", "%s needs a value", name)
	case *dst != "":
		return usage("erl", "%s is given twice", name)
	}
	*dst = values[0]
	return atMostValues(1, name+" "+values[0], values)
}

func atMostValues(n int, flag string, values []string) *remote.Error {
	if len(values) > n {
		return usage("erl", "unexpected argument %q after %s", values[n], flag)
	}
	return nil
}
