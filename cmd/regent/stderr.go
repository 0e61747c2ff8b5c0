package main

import (
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/regent/regent/internal/host/spool"
)

// outliveOutput is for commands whose work matters more than their output. It keeps a reader that is gone or
// stuck from ending or blocking the command. Main flushes the result, which is now the standard error of cmd.
func outliveOutput(cmd *cobra.Command) *spool.Writer {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // not signal.Ignore, because children would inherit that
	stderr := &spool.Writer{To: cmd.ErrOrStderr()}
	cmd.SetErr(stderr)
	cmd.Root().SetErr(stderr)
	return stderr
}

// newLogger returns a logger for the standard error of a command.
func newLogger[H slog.Handler](w *spool.Writer, newHandler func(io.Writer, *slog.HandlerOptions) H, o *slog.HandlerOptions) *slog.Logger {
	return w.Logger(slog.New(newHandler(w.To, o)))
}
