package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/node"
)

func newPing() *cobra.Command {
	return messageCommand((*partner).ping, &cobra.Command{
		Use:         "ping NODE",
		Annotations: reads(onlyCookie),
		Short:       "Ask a node whether it is up (Erlang: net_adm:ping)",
		Long: `Sends a message to a node and waits for the answer. Prints pong and the response time.
The exit code is 1 if the node is down or does not answer.`,
		Example: `  regent ping regent@b`,
	})
}

func newRPC() *cobra.Command {
	return messageCommand((*partner).rpc, &cobra.Command{
		Use:   "rpc NODE NAME [ARG...]",
		Short: "Run a function on a node and print the result (Erlang: erpc:call)",
		Long: `Runs a function on a node and prints its result as JSON. If ARG is valid JSON, it is sent as
JSON. Otherwise it is sent as text. Several ARGs become a list.

Every node has these functions:
  echo       returns its argument
  node       returns the name of the node
  apps       returns the apps as the node sees them
  functions  returns the names of all functions
  inbox      returns the last messages that the process "inbox" has received
  exec       runs a program; the node's configuration must have allow_exec`,
		Example: `  regent rpc regent@b apps
  regent rpc regent@b echo '{"a": 1}'
  regent rpc regent@b inbox
  regent rpc regent@b exec -- df -h /`,
	})
}

func newSpawn() *cobra.Command {
	return messageCommand((*partner).spawn, &cobra.Command{
		Use:   "spawn NODE NAME [ARG...]",
		Short: "Start a function on a node as a process and print its PID",
		Long: `Starts a function on a node as a process and prints its PID. The command does not wait until the
function ends. The arguments are those of "regent rpc".`,
		Example: `  regent spawn regent@b echo hello`,
	})
}

func newSend() *cobra.Command {
	return messageCommand((*partner).send, &cobra.Command{
		Use:   "send NODE/NAME MSG",
		Short: "Send a message to a process by its name",
		Long: `Sends a message to the process NAME on NODE. If MSG is valid JSON, it is sent as JSON.
Otherwise it is sent as text. Every node has a process named "inbox", which keeps the last
thousand messages. To see them, run: regent rpc NODE inbox`,
		Example: `  regent send regent@b/inbox hello`,
	})
}

// partner is the node with which a command exchanges messages.
type partner struct {
	node        node.Name
	system      *proc.System // this program, as a hidden node of the cluster
	in          io.Reader
	out, errOut io.Writer
}

// messageCommand makes cmd join the cluster and call do() with the arguments after NODE.
func messageCommand(do func(*partner, context.Context, []string) error, cmd *cobra.Command) *cobra.Command {
	var t target
	t.bind(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		n, args, err := cutNode(cmd.Name(), args)
		if err != nil {
			return withHelp(cmd, usage(cmd.Name(), "%w", err))
		}
		return t.run(forFullAccess, func(ctx context.Context, c *client) error {
			if cmd.Name() != "remsh" {
				defer waitsFor(ctx, remote.Wait{Node: n})()
			}
			r := &partner{node: n, in: cmd.InOrStdin(), out: cmd.OutOrStdout(), errOut: cmd.ErrOrStderr()}
			leave, err := r.join(c.nc, c.Service.Cluster)
			if err != nil {
				return err
			}
			defer leave()
			switch cmd.Name() {
			case "rpc", "spawn": // the history gets only the function's name: the arguments may be secret
				t.addToHistory(ctx, n, fmt.Sprintf("%s %.100s", cmd.Name(), args[0]))
			case "send", "remsh":
				t.addToHistory(ctx, n, cmd.Name())
			}
			return messageError(cmd.Name(), n, do(r, ctx, args))
		})
	}
	return cmd
}

// cutNode returns the node and the other arguments. The first argument of send is NODE/NAME.
func cutNode(command string, args []string) (node.Name, []string, error) {
	if command != "send" {
		n, err := node.Parse(args[0])
		return n, args[1:], err
	}
	at, name, ok := strings.Cut(args[0], "/")
	if !ok {
		return "", nil, fmt.Errorf("%q: expected NODE/NAME", args[0])
	}
	n, err := node.Parse(at)
	return n, []string{name, args[1]}, cmp.Or(proc.CheckName(name), err)
}

// join makes this program a hidden node of the cluster.
func (r *partner) join(nc *nats.Conn, cluster bus.Cluster) (leave func(), err error) {
	runID := uuid.NewString()
	self := node.Name("cli-" + runID[:8] + "@" + r.node.Host())
	m := bus.NewMessenger(nc, cluster, self)
	if r.system, err = proc.New(proc.Options{Node: self, RunID: proc.RunID(runID), Hidden: true, Transport: m}); err != nil {
		return nil, err
	}
	stopListening, err := m.Listen(r.system.Receive)
	if err != nil {
		return nil, err
	}
	stop := r.system.Start()
	return func() { stop(); stopListening() }, nil
}

func messageError(command string, n node.Name, err error) error {
	if err == nil {
		return nil
	}
	e := &remote.Error{Code: exitFailed, What: command + " " + string(n), Err: err}
	switch {
	case errors.Is(err, proc.ErrName):
		e.Code = exitUsage
	case errors.Is(err, proc.ErrNotAllowed):
		e.Hint = "that node talks only to the nodes that regent net allow has named (net_kernel:allow)"
	case errors.Is(err, proc.ErrNoConnection):
		e.Hint = "to list the nodes, run: regent nodes"
	case errors.Is(err, proc.ErrNoFunction):
		e.Hint = "to list the functions, run: regent rpc NODE functions"
	case errors.Is(err, errTimeout):
		e.Hint = "the function may have run. Find out whether it did before you call it again"
	}
	return e
}

func (r *partner) ping(ctx context.Context, _ []string) error {
	if err := r.system.Connect(ctx, r.node); err != nil {
		return err
	}
	begun := time.Now()
	_, err := proc.Apply[node.Name](ctx, r.system, r.node, proc.FunctionNode, nil)
	if err == nil {
		_, err = fmt.Fprintln(r.out, "pong", r.node, time.Since(begun).Round(10*time.Microsecond))
	}
	return err
}

// rpc calls a function on the node. It prints a JSON result on one line, and other results unchanged.
func (r *partner) rpc(ctx context.Context, args []string) error {
	result, err := proc.Apply[proc.Payload](ctx, r.system, r.node, args[0], argumentOf(args[1:]))
	if err != nil {
		return err
	}
	if result.Codec == proc.CodecJSON {
		return printJSON(r.out, json.RawMessage(result.Data))
	}
	_, err = r.out.Write(result.Data)
	return err
}

func (r *partner) spawn(ctx context.Context, args []string) error {
	pid, err := r.system.Spawn(ctx, r.node, args[0], argumentOf(args[1:]))
	if err == nil {
		_, err = fmt.Fprintln(r.out, pid)
	}
	return err
}

func (r *partner) send(ctx context.Context, args []string) error {
	// Connect first: a connection error says more than the reason in a Down message.
	if err := r.system.Connect(ctx, r.node); err != nil {
		return err
	}
	done := make(chan error, 1)
	_, err := r.system.Go(func(_ context.Context, self *proc.Self) error {
		done <- sendChecked(ctx, self, proc.Name{Name: args[0], Node: r.node}, argumentOf(args[1:]))
		return nil
	})
	if err != nil {
		return err
	}
	return <-done
}

// sendChecked sends a message and checks that the process exists. It monitors the process and calls
// a function on the same node. If there is no such process, the Down message arrives first.
func sendChecked(ctx context.Context, self *proc.Self, to proc.Name, v any) error {
	self.Monitor(ctx, to)
	if err := self.Send(ctx, to, v); err != nil {
		return err
	}
	if _, err := proc.Apply[node.Name](ctx, self, to.Node, proc.FunctionNode, nil); err != nil {
		return err
	}
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	m, _ := self.Receive(noWait)
	switch down, ok := m.(proc.Down); {
	case !ok:
		return nil
	case down.Reason == proc.NoProc:
		return fmt.Errorf("%w: %s", proc.ErrNoProc, to.Name)
	default:
		return fmt.Errorf("%s: %w", to.Name, &proc.ExitError{Reason: down.Reason})
	}
}

// argumentOf turns the arguments of a command line into one value. An argument that is valid JSON is used
// as JSON, others become text. Zero arguments become null, and several become a list.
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
