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

func usage(what, format string, args ...any) *remote.Error {
	return &remote.Error{Code: exitUsage, What: what, Err: fmt.Errorf(format, args...)}
}

func failure(what, format string, args ...any) *remote.Error {
	return &remote.Error{Code: exitFailed, What: what, Err: fmt.Errorf(format, args...)}
}

// withExitCode adds an exit code to an error that has none: exitUsage for an error in a configuration
// file, else exitFailed.
func withExitCode(what string, err error) error {
	if _, ok := errors.AsType[*remote.Error](err); ok || err == nil {
		return err
	}
	if diagnosticsOf(err) != nil {
		return &remote.Error{Code: exitUsage, What: what, Err: err}
	}
	return &remote.Error{Code: exitFailed, What: what, Err: err}
}

func storeError(what string, err error) error {
	if _, ok := errors.AsType[*remote.Error](err); ok || err == nil {
		return err
	}
	e := &remote.Error{Code: exitFailed, What: what, Err: err, Hint: kv.Hint(err)}
	switch {
	case errors.Is(err, kv.ErrNoRights), errors.Is(err, kv.ErrOtherCookie):
		e.Code = exitRefused
	case unavailable(err), errors.Is(err, kv.ErrNoBucket), errors.Is(err, context.DeadlineExceeded):
		e.Code = exitNoCluster
	}
	return e
}

// report prints err and returns the exit code. An error without a code comes from cobra, and is a
// usage error.
func report(w io.Writer, err error) int {
	if err == nil {
		return exitOK
	}
	e, ok := errors.AsType[*remote.Error](err)
	if !ok {
		e = &remote.Error{Code: exitUsage, Err: err}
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
