package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/term"

	"github.com/regent/regent/cmd/regent/nodefile"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
)

// runNode runs a node in the foreground. It returns nil if the node was told to stop. Otherwise the
// error contains the exit code of the node.
func runNode(ctx context.Context, o NodeOptions) error {
	cfg, err := untilDone(ctx, o.loadConfig)
	if errors.Is(err, errInterrupted) {
		return nil
	}
	if err != nil {
		return err
	}
	if err := o.cookieSource.forNode(&o.Options, o.alsoCookieFile); err != nil {
		return err
	}
	for _, w := range cfg.Warnings {
		o.Logger.Warn("configuration", "at", w.Position.String(), "warning", w.Message)
	}
	o.Config = cfg
	node, err := manager.New(o.Options)
	if err != nil {
		return &ExitError{Code: exitUsage, What: "node " + o.Name, Err: err}
	}
	var beside sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	beside.Go(func() { announce(running, node, &o) })
	exit := node.Run(ctx)
	stop()
	beside.Wait()
	if exit.Code == exitOK {
		return nil
	}
	return &ExitError{Code: exit.Code, What: "node " + o.Name, Err: fmt.Errorf("%s", exit.Reason), Hint: exit.Hint}
}

// announce writes the node file, so that client commands on this machine find the node. Then it
// runs the calls of -eval. It removes the file when ctx ends.
func announce(ctx context.Context, n *manager.Node, o *NodeOptions) {
	select {
	case <-n.Connected():
	case <-ctx.Done():
		return
	}
	remove, err := nodefile.Write(nodefile.File{Node: n.Name(), Cluster: o.Cluster, URL: n.URL()})
	if err != nil {
		o.Logger.Warn("clients of this machine must be told the server", "err", err)
	} else {
		defer remove()
	}
	runEval(ctx, evalAt{n}, o.eval, func(c EvalCall, err error) {
		o.Logger.Error("eval", "expression", c.Text, "err", err)
		n.Note(audit.Event{Type: audit.AppStartFailed, App: c.App, Node: n.Name(), Detail: c.Text + ": " + err.Error()})
	})
	<-ctx.Done()
}

// evalAt adapts a manager.Node to evalNode.
type evalAt struct{ *manager.Node }

func (e evalAt) Status() *machine.Status { return e.View() }

// outputTo returns a function that prints lines of apps, each with the name of the app. On a
// terminal it removes escape codes, except colours.
func outputTo(w io.Writer) func(manager.Line) {
	var mu sync.Mutex
	f, isFile := w.(*os.File)
	terminal := isFile && term.IsTerminal(int(f.Fd()))
	return func(l manager.Line) {
		mu.Lock()
		defer mu.Unlock()
		text := l.Text
		if terminal {
			text = cleaned(text)
		}
		fmt.Fprintf(w, "%s: %s\n", l.App, text)
	}
}

var colour = regexp.MustCompile(`^\x1b\[[0-9;]*m`)

// cleaned removes control characters, except tabs and colours. After a coloured line it resets the
// colour.
func cleaned(text string) string {
	var b strings.Builder
	coloured := false
	for i, r := range text {
		switch {
		case r == '\x1b' && colour.MatchString(text[i:]):
			coloured = true
			b.WriteRune(r)
		case r != '\t' && unicode.IsControl(r):
			b.WriteRune('\uFFFD')
		default:
			b.WriteRune(r)
		}
	}
	if coloured {
		b.WriteString("\x1b[0m")
	}
	return b.String()
}
