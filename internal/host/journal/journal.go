// Package journal formats a log for systemd's journal, which has its own time stamps and takes a priority from the start of each line.
package journal

import (
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/regent/regent/internal/lazy"
)

// The starts of lines. See sd-daemon(3).
const (
	Error   = "<3>"
	Warning = "<4>"
)

var priorities = map[string]string{"ERROR": Error, "WARN": Warning, "INFO": "<6>", "DEBUG": "<7>"}

// Variable is how systemd names the journal's socket.
const Variable = "JOURNAL_STREAM"

// Gets reports whether a file leads to the journal. Children inherit $JOURNAL_STREAM, so the variable alone proves nothing.
func Gets(f *os.File) bool {
	stream := os.Getenv(Variable)
	return stream != "" && stream == identity(f)
}

// TextHandler is slog.NewTextHandler, for a writer that ends in the standard error of this process.
func TextHandler(w io.Writer, o *slog.HandlerOptions) *slog.TextHandler {
	if !Gets(os.Stderr) {
		return slog.NewTextHandler(w, o)
	}
	terse := slog.HandlerOptions{ReplaceAttr: dropNeedless}
	if o != nil {
		terse.Level = o.Level
	}
	return slog.NewTextHandler(prioritized{w}, &terse)
}

// JSONHandler is like TextHandler. It keeps all fields, because programs read them.
func JSONHandler(w io.Writer, o *slog.HandlerOptions) *slog.JSONHandler {
	if Gets(os.Stderr) {
		w = prioritized{w}
	}
	return slog.NewJSONHandler(w, o)
}

func dropNeedless(groups []string, a slog.Attr) slog.Attr {
	switch text := a.Value.String(); {
	case a.Key == slog.TimeKey && len(groups) == 0, a.Key == "epoch" && text == "0", text == "", text == "[]", text == "<nil>":
		return slog.Attr{}
	}
	return a
}

// prioritized gets one line of a handler in each call. Only the time may come before its level.
type prioritized struct{ io.Writer }

var level = lazy.Compile(`level(?:=|":")([A-Z]+)`)

func (w prioritized) Write(line []byte) (int, error) {
	var priority string
	if m := level.FindSubmatch(line); m != nil {
		priority = priorities[string(m[1])]
	}
	_, err := fmt.Fprintf(w.Writer, "%s%s", priority, line)
	return len(line), err
}
