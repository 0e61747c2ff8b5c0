package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// appOutputPrinter returns a function that prints the lines of apps in the node's own log.
func appOutputPrinter(w io.Writer, format string) func(policy.Line) {
	var mu sync.Mutex
	clean := sanitizerFor(w, format == "json")
	toJournal := journal.Gets(os.Stdout)
	return func(l policy.Line) {
		l.Text = clean(l.Text)
		mu.Lock()
		defer mu.Unlock()
		if format == "json" {
			_ = printJSON(w, struct {
				Level   string `json:"level"`
				Message string `json:"msg"`
				policy.Line
			}{"INFO", "output", l})
		} else if toJournal {
			fmt.Fprintf(w, "epoch=%d stream=%s %s: %s\n", l.Epoch, l.Stream, l.App, l.Text)
		} else {
			fmt.Fprintf(w, "%s epoch=%d stream=%s %s: %s\n", l.Time.Format(policy.LineTimeFormat), l.Epoch, l.Stream, l.App, l.Text)
		}
	}
}

// logPrinter returns a function that prints the lines of "regent logs" into the buffer of the command's output.
func logPrinter(buffer io.Writer, cmd *cobra.Command) func(policy.Line) {
	asJSON := wantsJSON(cmd)
	clean := sanitizerFor(cmd.OutOrStdout(), asJSON)
	return func(l policy.Line) {
		if asJSON {
			l.Text = clean(l.Text)
			_ = printJSON(buffer, struct {
				Schema int `json:"schema"`
				policy.Line
			}{1, l})
		} else {
			fmt.Fprintln(buffer, clean(fmt.Sprintf("%s  %s  epoch %d  %s  %s", l.Time.Format(policy.LineTimeFormat), l.Node, l.Epoch, l.Stream, l.Text)))
		}
	}
}

// sanitizerFor returns the function that makes an app's text safe to print on w.
func sanitizerFor(w io.Writer, asJSON bool) func(string) string {
	switch {
	case asJSON && !isTerminal(w):
		return func(text string) string { return text }
	case !asJSON && acceptsEscapes(w):
		return keepOnlyColours
	}
	return status.PlainText
}

var colourOrControl = lazy.Compile(`\x1b\[[0-9;]*m|[\p{Cc}\p{Cf}]`)

// keepOnlyColours replaces control characters, except tabs and colours. After a coloured line it resets the
// colour.
func keepOnlyColours(text string) string {
	if trouble.IsPrintableASCII(text) {
		return text
	}
	text = colourOrControl.ReplaceAllStringFunc(strings.ToValidUTF8(text, "\uFFFD"), func(code string) string {
		if strings.HasSuffix(code, "m") {
			return code
		}
		return status.PlainText(code)
	})
	if strings.Contains(text, "\x1b") {
		text += "\x1b[0m"
	}
	return text
}
