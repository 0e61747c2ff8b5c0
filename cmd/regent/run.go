package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/manager/singleton/foreground"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// Exit codes of "regent run". All others belong to the command.
const (
	exitElsewhere = 75  // EX_TEMPFAIL of sysexits.h
	exitHung      = 124 // as in timeout
	exitRunFailed = 125 // as in env and timeout
)

// windowDefault is a little shorter than the shortest interval of cron.
const windowDefault = 50 * time.Second

type runFlags struct {
	target
	newCommand  bool
	health      string
	checks      policy.Checks
	stopTimeout time.Duration

	peers    []string
	priority int
	lease    time.Duration
	onLost   string
	job      candidate.Job
	silent   bool
	seated   atomic.Bool                  // this process is one of the peers, though its voter may not run yet
	voter    atomic.Pointer[manager.Node] // set while this process is one of the peers
}

func newRun() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "run NAME [FLAGS] -- COMMAND [ARG…]",
		Short: "Run a command on exactly one of all machines that run this line",
		Long: `Runs COMMAND on exactly one of all machines that run this line. The other candidates stand by.
If that machine dies or is cut off, or regent hangs, the command is killed before a standby starts.
docs/guarantee.md lists the exceptions, such as a virtual machine that was suspended.

The candidates need one of these, and no configuration:
  - a NATS with JetStream: --server, --context or $NATS_URL
  - a regent node on this machine
  - --peers, and the same cookie on all machines

The command gets the input, the output, the terminal and the signals of "regent run".
When the command ends, "regent run" ends too, and a standby starts the command again. For a job
that must not repeat, add --once or --or-skip.

To deploy a changed command, restart the candidates with --new-command, one at a time, the standbys first.

--health takes http://HOST:PORT/PATH, tcp://HOST:PORT or 'exec:SHELL COMMAND'. The check runs every 5s and
may take 3s. After 3 failures in a row, regent stops the command, and a standby takes over. For other
values, write the key health of an app: --health '{exec: [./check], interval: 1s, timeout: 1s, retries: 2}'

Each new owner gets a higher $REGENT_EPOCH. If NATS loses its data, epochs can restart at 1.

The exit code is that of the command, or:
  75     another candidate has run the job, or runs it; the job may have failed. Or --wait has ended
  124    the command has failed its --health check
  125    regent has failed
  126    the command can't be executed
  127    the command was not found
  128+N  signal N has ended the command or the standby`,
		Example: `  regent run scheduler -- ./scheduler --port 8080
  regent run migrate --once --server nats://nats.example:4222 -- ./migrate.sh
  regent run backup-job --or-skip -- ./backup.sh --all
  regent run bot --peers a,b,c -- ./bot`,
		Args:                  cobra.ArbitraryArgs,
		DisableFlagsInUseLine: true,
		RunE:                  func(cmd *cobra.Command, args []string) error { return asRunFailure(f.execute(cmd, args)) },
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return asRunFailure(flagError(cmd, err)) })
	fs := cmd.Flags()
	fs.StringSliceVar(&f.peers, "peers", nil, "make these three or five `HOSTS` a cluster; separate them by commas")
	fs.IntVar(&f.priority, "priority", 0, "the standby with the highest `N` takes over; among equals, the oldest")
	fs.DurationVar(&f.lease, "lease", 0, "take over from a lost machine after `DUR` (default 3s; 20s on an external NATS)")
	fs.StringVar(&f.onLost, "on-lost", "", "send `SIGNAL` to the command shortly before the lease ends; SIGKILL follows at the end")
	fs.BoolVar(&f.newCommand, "new-command", false, "for a deployment: stand by beside candidates that have another command")
	fs.StringVar(&f.health, "health", "", "stop the command if it keeps failing this http, tcp or exec `CHECK`")
	fs.DurationVar(&f.checks.StartTimeout, "start-timeout", policy.Checks{}.HealthGrace(), "with --health: failures don't count for `DUR`, until a check has passed")
	fs.DurationVar(&f.stopTimeout, "stop-timeout", 0, "kill the command `DUR` after SIGTERM (default: 10s with --health, else wait as long as it takes)")
	fs.BoolVar(&f.job.Once, "once", false, "when the command has ended, all candidates end; one that starts after --window runs it again")
	fs.IntVar(&f.job.Retry, "retry", 0, "with --once: if the command fails, up to `N` other candidates try it")
	fs.BoolVar(&f.job.Skip, "or-skip", false, "for cron: don't stand by, and skip if another candidate runs the command or has just run it")
	fs.DurationVar(&f.job.Window, "window", windowDefault, "don't repeat the job within `DUR` after its end (--once) or its start (--or-skip)")
	fs.DurationVar(&f.job.Wait, "wait", 0, "give up after `DUR` as a standby, with exit code 75 (default: wait as long as it takes)")
	fs.BoolVarP(&f.silent, "quiet", "q", false, "print only warnings and errors")
	f.bindLogin(cmd)
	return cmd
}

// commandExit is an exit code that regent only passes on. It prints nothing.
type commandExit int

func (e commandExit) Error() string { return fmt.Sprint("exit code ", int(e)) }

// asRunFailure gives all errors of regent one exit code, because the low codes belong to the command.
func asRunFailure(err error) error {
	if code, ok := errors.AsType[commandExit](err); ok || err == nil {
		return &remote.Error{Code: int(code), Err: code}
	}
	e, ok := errors.AsType[*remote.Error](err)
	if !ok {
		e = &remote.Error{Err: err}
	}
	if e.Code < exitElsewhere {
		e.Code = exitRunFailed
	}
	return e
}

func (f *runFlags) check(cmd *cobra.Command, args []string) (onLost syscall.Signal, _ error) {
	wrong := func(format string, args ...any) (syscall.Signal, error) {
		return 0, withHelp(cmd, usage("run", format, args...))
	}
	onLost, changed := foreground.SignalNamed(strings.TrimPrefix(strings.ToUpper(f.onLost), "SIG")), cmd.Flags().Changed
	switch {
	case cmd.ArgsLenAtDash() != 1 || len(args) < 2:
		return wrong("expected one NAME, then --, then the command. For example: regent run backup-job -- ./backup.sh")
	case f.onLost != "" && onLost == 0:
		return wrong("--on-lost: %q is not a signal such as TERM or USR1", f.onLost)
	case changed("start-timeout") && !changed("health"):
		return wrong("--start-timeout needs --health")
	case f.checks.StartTimeout < 0 || f.stopTimeout < 0:
		return wrong("--start-timeout and --stop-timeout can't be negative")
	case changed("retry") && !f.job.Once:
		return wrong("--retry needs --once")
	case f.job.Retry > 0 && f.job.Skip:
		return wrong("--retry can't use --or-skip: no candidate would stand by for the next attempt")
	case changed("window") && !f.job.Once && !f.job.Skip:
		return wrong("--window needs --once or --or-skip")
	case f.job.Retry < 0 || f.job.Window < 0 || f.job.Wait < 0:
		return wrong("--wait, --retry and --window can't be negative")
	case changed("wait") && f.job.Skip:
		return wrong("use either --wait or --or-skip: with --or-skip, a candidate never stands by")
	case changed("wait") && len(f.peers) > 0:
		return wrong("--wait can't use --peers: the candidates that give up would take the cluster's majority away. Use a NATS or regent nodes")
	case len(f.peers) > 0 && f.loginFlags != loginFlags{}:
		return wrong("--peers makes its own cluster, so it can't be combined with the flags for a NATS server")
	case len(f.peers) > 0 && f.job.Retry > len(f.peers)/2:
		return wrong("with %d peers, --retry can be at most %d: each candidate that fails takes its voter away", len(f.peers), len(f.peers)/2)
	case len(f.peers) > 0 && f.job.Skip:
		return wrong("--or-skip can't use --peers: the candidates that skip would take the cluster's majority away. Use a NATS or regent nodes")
	}
	if changed("wait") {
		f.job.Wait = max(f.job.Wait, time.Nanosecond) // for the candidate, 0 means no limit
	}
	if changed("stop-timeout") {
		f.stopTimeout = max(f.stopTimeout, time.Nanosecond)
	}
	_, err := campaign.NewConfig(args[0], cmp.Or(f.lease, policy.ExternalTTL))
	if changed("health") {
		f.stopTimeout, f.checks.StartTimeout = cmp.Or(f.stopTimeout, config.DefaultStopTimeout), max(f.checks.StartTimeout, time.Nanosecond)
	}
	return onLost, err
}

func (f *runFlags) execute(cmd *cobra.Command, args []string) (err error) {
	began := time.Now()
	outliveOutput(cmd)
	onLost, err := f.check(cmd, args)
	if err != nil {
		return err
	}
	options := foreground.Options{Args: args[1:], OnLost: onLost, IsJob: f.job.Once, Checks: f.checks, StopTimeout: f.stopTimeout}
	missing := f.findPrograms(&options)
	if missing != nil && !f.hasVoted() {
		f.reportMissingJob(cmd.Context(), args[0], missing)
		return missing
	}
	if e := config.FindEscape(args[1:]); e != "" && !f.job.Once {
		printError(cmd.ErrOrStderr(), "warning: "+e.Warning(), e.Hint())
	}
	ctx, stop := context.WithCancelCause(context.WithoutCancel(cmd.Context()))
	defer stop(nil)
	var o campaign.Options
	var login func() []byte
	options.Env = func(s candidate.Start) []string { return runEnvironment(&o, s) }
	options.Warning = func() time.Duration { return o.Warning() }
	options.Watched = func() any {
		return campaign.Watched{Name: o.Name, Self: o.Self, Process: o.Process, Clock: o.Clock, TTL: o.Lease.TTL, Cluster: f.cluster, Login: login()}
	}
	command, err := foreground.New(options)
	if err != nil {
		return err
	}
	stoppedBy := f.passSignals(command, stop)
	defer func() {
		if last := command.Last(); errors.Is(err, commandExit(foreground.ExitSignal+syscall.SIGINT)) && (last.Interrupted || stoppedBy() != nil) {
			foreground.EndAsCtrlC(last)
		}
	}()

	store, err := f.connectForRun(ctx, stop, command.LoginChanged)
	if err != nil {
		return cmp.Or(stoppedBy(), failureOf(ctx), err)
	}
	defer store.close()
	if err := store.checkLogin(ctx, policy.App(args[0])); err != nil {
		return cmp.Or(stoppedBy(), err)
	}
	if missing != nil {
		if err := f.voteWithoutProgram(ctx, missing, &options); err != nil {
			return cmp.Or(stoppedBy(), failureOf(ctx), err)
		}
		command.SetOptions(options)
	}
	store.refuseLocalApp(ctx, policy.App(args[0]), stop)
	f.job.WindowIsDefault, f.job.ReadsInput = !cmd.Flags().Changed("window"), foreground.InheritsInput()
	f.job.Waited = time.Since(began)
	o, login = store.options(), store.wardenLogin
	o.Config, _ = campaign.NewConfig(args[0], cmp.Or(f.lease, store.defaultLease())) // checked above
	o.Command, o.Priority, o.Job, o.Note = shellWords(args[1:]), f.priority, f.job, f.print
	o.Program, o.NewCommand, o.Votes = checkup.ProgramName(args[1:]), f.newCommand, f.seated.Load
	go keepMemorySmall(ctx)
	end := campaign.Run(ctx, o, command)
	if stoppedBy() != nil && end.Reason != candidate.Finished {
		f.keepVoting(o.Name, o.Self)
	}
	return f.exitFor(end, command.Last(), stoppedBy())
}

// keepMemorySmall returns the memory that only the start, a reconnect or a garbage collection has needed.
func keepMemorySmall(ctx context.Context) {
	for pause := time.Second; bus.Sleep(ctx, pause); pause = time.Minute {
		samehost.Shrink()
	}
}

// exitFor turns the end of a candidate into its exit code and message. signalled is nil unless a signal has ended it.
func (f *runFlags) exitFor(end candidate.End, r foreground.Result, signalled error) error {
	switch {
	case end.Reason == candidate.Elsewhere && f.silent:
		return commandExit(exitElsewhere)
	case end.Reason == candidate.Elsewhere:
		return &remote.Error{Code: exitElsewhere, Err: errors.New(end.Text), Hint: end.Hint}
	case end.Reason == candidate.GaveUp:
		return endError(end)
	case end.Reason == candidate.Finished && r.Hung:
		return &remote.Error{Code: exitHung, Err: errors.New("the command " + r.Text)}
	case end.Reason == candidate.Finished && r.Late:
		return &remote.Error{Code: r.Code, Err: errors.New("the command " + r.Text)}
	case end.Reason == candidate.Finished && r.Outcome != "":
		return commandExit(r.Code)
	case signalled != nil:
		return signalled
	}
	return &remote.Error{Code: r.Code, Err: errors.New("the command " + r.Text)}
}

func endError(end candidate.End) error {
	return &remote.Error{Code: exitRunFailed, Err: errors.New(end.Text), Hint: end.Hint}
}

// failureOf returns the error that has ended ctx, or nil.
func failureOf(ctx context.Context) error {
	if failure, ok := errors.AsType[campaign.Failure](context.Cause(ctx)); ok {
		return endError(candidate.End(failure))
	}
	return nil
}

func (f *runFlags) print(n candidate.Note) {
	if n.Warning || !f.silent {
		printError(f.command.ErrOrStderr(), n.Text, n.Hint)
	}
}

// passSignals passes signals on to the command, and lets them end a standby. The result returns the exit code for
// the last signal that has asked this process to end, or nil.
func (f *runFlags) passSignals(command *foreground.Command, stop context.CancelCauseFunc) (stoppedBy func() error) {
	signals := make(chan os.Signal, 16)
	for _, s := range foreground.Signals {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	if f.command.Context().Err() != nil { // a signal came even earlier
		signals <- syscall.SIGTERM
	}
	var last atomic.Int32
	go func() {
		for s := range signals {
			s := s.(syscall.Signal)
			running := command.Signal(s)
			if s != syscall.SIGTERM && (running || !foreground.Ends(s)) { // a program may use the other signals for anything
				continue
			}
			if last.Swap(int32(s)) == 0 && running && f.stopTimeout == 0 {
				time.AfterFunc(noticeAfter, func() {
					if command.Signal(0) {
						f.print(candidate.Note{Text: fmt.Sprintf("waiting for the command to end after SIGTERM. To kill it, run: kill -9 %d", os.Getpid())})
					}
				})
			}
			stop(nil)
		}
	}()
	return func() error {
		if s := last.Load(); s != 0 {
			return commandExit(foreground.ExitSignal + s)
		}
		return nil
	}
}

// findPrograms completes the options with the command's path and its health check.
func (f *runFlags) findPrograms(o *foreground.Options) (err error) {
	if o.Path, err = findProgram(o.Args[0]); err == nil && f.command.Flags().Changed("health") {
		o.Checks.Health, err = parseHealth(f.health)
	}
	return err
}

// findProgram finds a program as a shell does. A candidate must not stand by with a command that can't start.
func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	switch {
	case err == nil, errors.Is(err, exec.ErrDot):
		return path, nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		e := &remote.Error{Code: foreground.ExitNotFound, What: name, Err: errors.New("command not found")}
		if strings.Contains(name, " ") {
			e.Hint = "there is no shell. Give each argument by itself, or use: sh -c 'COMMAND'"
		}
		return "", e
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return "", &remote.Error{Code: foreground.ExitCannotExecute, What: name, Err: fmt.Errorf("can't be executed: %w", err)}
}

// shellWords returns a command as somebody would type it.
func shellWords(args []string) string {
	var words []string
	for _, arg := range args {
		words = append(words, trouble.ShellWord(arg))
	}
	return strings.Join(words, " ")
}

func runEnvironment(o *campaign.Options, s candidate.Start) []string {
	startType := policy.StartNormal
	if s.From != "" {
		startType = policy.StartFailover
	}
	return []string{
		"REGENT_APP=" + string(o.Name), "REGENT_NODE=" + string(o.Self), "REGENT_CLUSTER=" + o.Store.Cluster, "REGENT_SESSION=" + string(s.Claim),
		fmt.Sprint("REGENT_EPOCH=", s.Epoch), "REGENT_START_TYPE=" + string(startType), "REGENT_START_FROM=" + string(s.From),
	}
}

// connectWarden runs in the warden of "regent run".
func connectWarden(ctx context.Context, watched json.RawMessage) func(candidate.Ended, bool) error {
	var w campaign.Watched
	_ = json.Unmarshal(watched, &w) // the same program has encoded it
	return w.Connect(ctx)
}
