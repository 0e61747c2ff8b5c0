package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/node"
)

// talk is shared by the commands that exchange messages. While such a command runs, it is a hidden
// node of the cluster.
type talk struct {
	target
	timeout time.Duration
}

func (t *talk) bind(cmd *cobra.Command) {
	t.target.bind(cmd)
	cmd.Flags().DurationVar(&t.timeout, "timeout", 0, "give up after `DUR` (default: when the node is gone)")
}

// talker is this program as a node.
type talker struct {
	*proc.System
	close func()
}

// open joins the cluster as a hidden node. Its host part is that of n.
func (t *talk) open(ctx context.Context, warn io.Writer, n node.Name) (*talker, error) {
	l, err := t.dial(ctx, cred.Cluster, warn)
	if err != nil {
		return nil, err
	}
	life := uuid.NewString()
	self := node.Name("cli-" + life[:8] + "@" + n.Host())
	m := bus.NewMessenger(l.nc, l.cluster, self)
	s, err := proc.New(proc.Options{Node: self, RunID: proc.RunID(life), Hidden: true, Transport: m})
	if err != nil {
		l.close()
		return nil, failed("messages", err)
	}
	stop, err := m.Listen(s.Receive)
	if err != nil {
		l.close()
		return nil, failed("messages", err)
	}
	running, end := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(running) })
	return &talker{s, func() { end(); wg.Wait(); stop(); l.close() }}, nil
}

// with joins the cluster and calls do for the node called name. Errors get their exit code.
func (t *talk) with(cmd *cobra.Command, name string, do func(ctx context.Context, s *talker, n node.Name) error) error {
	n, err := node.Parse(name)
	if err != nil {
		return withHelp(cmd, usage(cmd.Name(), "%w", err))
	}
	ctx := cmd.Context()
	if t.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, t.timeout, errTimeout)
		defer cancel()
	}
	s, err := t.open(ctx, cmd.ErrOrStderr(), n)
	if err != nil {
		return err
	}
	defer s.close()
	switch words := cmd.Flags().Args(); cmd.Name() {
	case "rpc", "spawn": // only the function: its arguments may be secret
		t.record(ctx, n, fmt.Sprintf("%s %.100s", cmd.Name(), words[1]), cmd.ErrOrStderr())
	case "send", "remsh":
		t.record(ctx, n, cmd.Name(), cmd.ErrOrStderr())
	}
	return talkError(cmd.Name()+" "+name, do(ctx, s, n))
}

// talkError adds exit code and hint to an error.
func talkError(what string, err error) error {
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[*ExitError](err); ok {
		return err
	}
	e := &ExitError{Code: exitFailed, What: what, Err: err}
	switch {
	case errors.Is(err, proc.ErrName):
		e.Code = exitUsage
	case errors.Is(err, proc.ErrNotAllowed):
		e.Hint = "that node talks to the nodes of its list only (net_kernel:allow)"
	case errors.Is(err, proc.ErrNoConnection):
		e.Hint = "see regent nodes"
	case errors.Is(err, proc.ErrNoFunction):
		e.Hint = "its functions are shown by: regent rpc NODE functions"
	case errors.Is(err, errTimeout):
		e.Hint = "the function may have run or not"
	}
	return e
}

// argumentOf turns the arguments of a command line into one value. An argument that is valid JSON
// is used as JSON, others become text. No argument is null, several become a list.
func argumentOf(words []string) any {
	values := make([]json.RawMessage, 0, len(words))
	for _, w := range words {
		v := json.RawMessage(w)
		if !json.Valid(v) {
			v, _ = json.Marshal(strings.ToValidUTF8(w, "\uFFFD")) // text can always be encoded
		}
		values = append(values, v)
	}
	switch len(values) {
	case 0:
		return nil
	case 1:
		return values[0]
	}
	return values
}

// printPayload prints a result: JSON on one line, other data unchanged.
func printPayload(w io.Writer, p proc.Payload) error {
	if p.Codec != proc.CodecJSON {
		_, err := w.Write(p.Data)
		return failed("print", err)
	}
	return printJSON(w, json.RawMessage(p.Data))
}

func printLine(w io.Writer, format string, args ...any) error {
	_, err := fmt.Fprintf(w, format+"\n", args...)
	return failed("print", err)
}

func newPing() *cobra.Command {
	var t talk
	cmd := &cobra.Command{
		Use:   "ping NODE",
		Short: "Ask a node whether it is up, as net_adm:ping does",
		Long: `Sends a message to a node and waits for the answer. Prints pong and the time that it took. Exit
code 1: the node is down, or does not answer.`,
		Example: `  regent ping node2@lxw`,
		Args:    arguments(false, "NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.with(cmd, args[0], func(ctx context.Context, s *talker, n node.Name) error {
				if err := s.Connect(ctx, n); err != nil {
					return err
				}
				begun := time.Now()
				if _, err := proc.Apply[node.Name](ctx, s, n, proc.FunctionNode, nil); err != nil {
					return err
				}
				return printLine(cmd.OutOrStdout(), "pong %s %v", n, time.Since(begun).Round(10*time.Microsecond))
			})
		},
	}
	t.bind(cmd)
	return cmd
}

func newRPC() *cobra.Command {
	var t talk
	cmd := &cobra.Command{
		Use:   "rpc NODE NAME [ARG...]",
		Short: "Run a function on a node and print what it returns, as erpc:call does",
		Long: `Runs a function on a node and prints its result as JSON. The command sends an ARG that is JSON
as it is, and any other ARG as text. Several ARGs become a list.

Every node has these functions:
  echo       returns its argument
  node       the name of the node
  apps       the apps that run there
  functions  the names of all functions
  inbox      the last messages to the process inbox
  exec       runs a command of the operating system; only with allow_exec in the node's file`,
		Example: `  regent rpc node2@lxw apps
  regent rpc node2@lxw echo '{"a": 1}'
  regent rpc node2@lxw inbox
  regent rpc node2@lxw exec -- df -h /`,
		Args: arguments(true, "NODE", "NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.with(cmd, args[0], func(ctx context.Context, s *talker, n node.Name) error {
				result, err := proc.Apply[proc.Payload](ctx, s, n, args[1], argumentOf(args[2:]))
				if err != nil {
					return err
				}
				return printPayload(cmd.OutOrStdout(), result)
			})
		},
	}
	t.bind(cmd)
	return cmd
}

func newSpawn() *cobra.Command {
	var t talk
	cmd := &cobra.Command{
		Use:   "spawn NODE NAME [ARG...]",
		Short: "Start a function on a node as a process and print its PID",
		Long: `Starts a function on a node as a process and prints its PID. The command does not wait until the
function ends. The arguments are those of "regent rpc".`,
		Example: `  regent spawn node2@lxw echo hello`,
		Args:    arguments(true, "NODE", "NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.with(cmd, args[0], func(ctx context.Context, s *talker, n node.Name) error {
				pid, err := s.Spawn(ctx, n, args[1], argumentOf(args[2:]))
				if err != nil {
					return err
				}
				return printLine(cmd.OutOrStdout(), "%s", pid)
			})
		},
	}
	t.bind(cmd)
	return cmd
}

func newSend() *cobra.Command {
	var t talk
	cmd := &cobra.Command{
		Use:   "send NODE/NAME MSG",
		Short: "Send a message to a process by its name",
		Long: `Sends a message to the process NAME on NODE. The command sends a MSG that is JSON as it is, and
any other MSG as text. Every node has the process inbox, which keeps the last thousand
messages. To see them, run: regent rpc NODE inbox`,
		Example: `  regent send node2@lxw/inbox hello`,
		Args:    arguments(false, "NODE/NAME", "MSG"),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, name, named := strings.Cut(args[0], "/")
			if !named {
				return withHelp(cmd, usage("send", "%q: expected NODE/NAME", args[0]))
			}
			if err := proc.CheckName(name); err != nil {
				return withHelp(cmd, usage("send", "%w", err))
			}
			return t.with(cmd, at, func(ctx context.Context, s *talker, n node.Name) error {
				return s.sendTo(ctx, proc.Name{Name: name, Node: n}, argumentOf(args[1:]))
			})
		},
	}
	t.bind(cmd)
	return cmd
}

// sendTo sends a message and checks that the process exists. It monitors the process and then calls
// a function on the same node. If there is no such process, the Down arrives before the answer of
// that function.
func (s *talker) sendTo(ctx context.Context, to proc.Name, v any) error {
	done := make(chan error, 1)
	if _, err := s.Go(func(_ context.Context, self *proc.Self) error {
		done <- deliver(ctx, self, to, v)
		return nil
	}); err != nil {
		return err
	}
	return <-done
}

func deliver(ctx context.Context, self *proc.Self, to proc.Name, v any) error {
	// Connect first: its error says more than the reason of a Down.
	if err := self.System().Connect(ctx, to.Node); err != nil {
		return err
	}
	self.Monitor(ctx, to)
	if err := self.Send(ctx, to, v); err != nil {
		return err
	}
	if _, err := proc.Apply[node.Name](ctx, self, to.Node, proc.FunctionNode, nil); err != nil {
		return err
	}
	now, cancel := context.WithCancel(ctx)
	cancel()
	if m, err := self.Receive(now); err == nil {
		if down, ok := m.(proc.Down); ok {
			if down.Reason == proc.NoProc {
				return fmt.Errorf("%w: %s", proc.ErrNoProc, to.Name)
			}
			return fmt.Errorf("%s: %w", to.Name, &proc.ExitError{Reason: down.Reason})
		}
	}
	return nil
}
