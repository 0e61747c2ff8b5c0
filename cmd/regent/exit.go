package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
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

const hintNotLoaded = "to list the apps, run: regent apps. If you have just added the app to the files, run: regent apply"

// requestError adds an exit code and a hint to the error of a request to node n.
func requestError(n node.Name, verb string, err error) error {
	e := &ExitError{Code: exitFailed, What: fmt.Sprintf("%s on %s", verb, n), Err: err}
	switch code := service.Code(err); {
	case err == nil:
		return nil
	case errors.Is(err, service.ErrNoQuorum):
		e.Code = exitNoCluster
		e.Hint = "a majority of the voters must run and reach one another. To see which are down, run: regent status"
	case code == service.CodeUnavailable:
		e.Code = exitNoCluster
	case code == service.CodeBadRequest:
		e.Code = exitUsage
	case code == service.CodeForbidden:
		e.Code = exitRefused
		e.Hint = "ask somebody who has the cookie to run: regent cookie creds --role ROLE --name NAME --dir DIR"
	case errors.Is(err, machine.RefuseVoters):
		e.Code = exitSpec
	case errors.Is(err, machine.RefuseNotLoaded):
		e.Hint = hintNotLoaded
	case errors.Is(err, service.ErrNoNode):
		e.Hint = "to list the nodes, run: regent nodes"
	case errors.Is(err, service.ErrUnanswered), errors.Is(err, errTimeout), errors.Is(err, context.Canceled):
		e.Hint = "the cluster may keep working on this command. To check, run: regent status"
	}
	return e
}

func storeError(what string, err error) error {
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
