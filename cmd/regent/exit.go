package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Exit codes of every command.
const (
	exitOK        = 0
	exitFailed    = 1 // any other failure
	exitUsage     = 2 // error in the command line or the configuration
	exitBarrier   = 3 // a mandatory node did not start in time
	exitRefused   = 4 // wrong cookie or credentials
	exitNoCluster = 5 // no server or node reachable, or no quorum; only for client commands
	exitSpec      = 6 // the specification differs from that of the running nodes
	exitName      = 7 // another running node has this name
	exitApp       = 8 // a permanent app ended, so the node stopped
)

// ExitError is an error with an exit code. The user sees "regent: WHAT: ERR", and the hint below it.
type ExitError struct {
	Code int
	What string // what the program tried; may be empty
	Err  error  // why it failed
	Hint string // what the user can do; may be empty

	LastLines []string // of the apps that have caused it; see excerpts.go
}

func (e *ExitError) Error() string {
	if e.What == "" {
		return e.Err.Error()
	}
	return e.What + ": " + e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

func usage(what, format string, args ...any) *ExitError {
	return &ExitError{Code: exitUsage, What: what, Err: fmt.Errorf(format, args...)}
}

func failure(what, format string, args ...any) *ExitError {
	return &ExitError{Code: exitFailed, What: what, Err: fmt.Errorf(format, args...)}
}

func (e *ExitError) withHint(hint string) *ExitError {
	e.Hint = hint
	return e
}

// withExitCode adds an exit code to an error that has none: exitUsage for an error in a configuration
// file, else exitFailed.
func withExitCode(what string, err error) error {
	if _, ok := errors.AsType[*ExitError](err); ok || err == nil {
		return err
	}
	if diagnosticsOf(err) != nil {
		return &ExitError{Code: exitUsage, What: what, Err: err}
	}
	return &ExitError{Code: exitFailed, What: what, Err: err}
}

func storeError(what string, err error) error {
	err = exitErrorOf(err)
	if _, ok := errors.AsType[*ExitError](err); ok || err == nil {
		return err
	}
	e := &ExitError{Code: exitFailed, What: what, Err: err, Hint: kv.Hint(err)}
	switch {
	case errors.Is(err, kv.ErrNoRights), errors.Is(err, kv.ErrOtherCookie):
		e.Code = exitRefused
	case unavailable(err), errors.Is(err, kv.ErrNoBucket), errors.Is(err, context.DeadlineExceeded):
		e.Code = exitNoCluster
	}
	return e
}

// joinErrors joins errors. The exit code and the hint are those of the first one.
func joinErrors(errs []error) error {
	err := errors.Join(errs...)
	if first, ok := errors.AsType[*ExitError](err); ok {
		return &ExitError{Code: first.Code, Err: err, Hint: first.Hint}
	}
	return err
}

// report prints err and returns the exit code. An error without a code comes from cobra, and is a
// usage error.
func report(w io.Writer, err error) int {
	if err == nil {
		return exitOK
	}
	e, ok := errors.AsType[*ExitError](err)
	if !ok {
		e = &ExitError{Code: exitUsage, Err: err}
	}
	if _, passedOn := e.Err.(commandExit); passedOn {
		return e.Code
	}
	if found := diagnosticsOf(e.Err); found != nil {
		for _, d := range found {
			printError(w, d.Error(), d.Hint)
		}
		return e.Code
	}
	printError(w, e.Error(), e.Hint, e.LastLines...)
	return e.Code
}

func printError(w io.Writer, text, hint string, details ...string) {
	var priority string
	if journal.Gets(os.Stderr) {
		if priority = journal.Error; strings.HasPrefix(text, "warning: ") {
			priority = journal.Warning
		}
	}
	fmt.Fprintln(w, priority+"regent:", oneLine(tokenForm.ReplaceAllString(text, "[token]")))
	for _, line := range details {
		fmt.Fprintln(w, priority+oneLine(tokenForm.ReplaceAllString(line, "[token]")))
	}
	if hint != "" {
		fmt.Fprintln(w, priority+"hint:", oneLine(tokenForm.ReplaceAllString(hint, "[token]")))
	}
}

// diagnosticsOf returns the errors about configuration files that err contains.
func diagnosticsOf(err error) config.Diagnostics {
	if ds, ok := errors.AsType[config.Diagnostics](err); ok {
		return ds
	}
	if d, ok := errors.AsType[config.Diagnostic](err); ok {
		return config.Diagnostics{d}
	}
	return nil
}

// requestError adds an exit code and a hint to the error of a request to node n.
func requestError(n node.Name, verb string, err error) error {
	return exitErrorOf(remote.RequestError(n, verb, err))
}

var exitCodes = map[remote.ErrorKind]int{
	remote.Failed: exitFailed, remote.Invalid: exitUsage, remote.Forbidden: exitRefused, remote.NoCluster: exitNoCluster, remote.OtherVoters: exitSpec,
}

// exitErrorOf gives an error of package remote its exit code. It returns other errors unchanged.
func exitErrorOf(err error) error {
	switch e := err.(type) {
	case *remote.Error:
		return &ExitError{Code: exitCodes[e.Kind], What: e.What, Err: e.Err, Hint: e.Hint}
	case remote.Errors:
		nodes, errs := make([]node.Name, len(e)), make([]error, len(e))
		for i, each := range e {
			nodes[i], errs[i] = each.Node, exitErrorOf(each)
		}
		mergeEqualErrors(nodes, errs)
		return joinErrors(errs)
	}
	return err
}

// mergeEqualErrors lets one error name all nodes that gave the same answer, and sets the others to nil.
// Other nodes quote a failure with the name of its node. That counts as the same answer, and is kept.
func mergeEqualErrors(nodes []node.Name, errs []error) {
	seen := map[string]*ExitError{}
	for i, err := range errs {
		e, ok := errors.AsType[*ExitError](err)
		if !ok {
			continue
		}
		text := e.Err.Error()
		for _, n := range nodes {
			text = strings.Replace(text, ": "+string(n)+": ", ": ", 1)
		}
		first := seen[text]
		if first == nil {
			seen[text] = e
			continue
		}
		first.What, errs[i] = first.What+", "+string(nodes[i]), nil
		if text != e.Err.Error() {
			first.Err = e.Err
		}
	}
}
