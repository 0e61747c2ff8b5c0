package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

func printJSON(w io.Writer, v any) error {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

func addJSONFlag(cmd *cobra.Command) { cmd.Flags().Bool("json", false, "print JSON") }

func wantsJSON(cmd *cobra.Command) bool {
	on, _ := cmd.Flags().GetBool("json") // false if the command has no such flag
	return on
}

// printResult prints the document if --json is given, and else the text.
func printResult(cmd *cobra.Command, document any, text string) error {
	if wantsJSON(cmd) {
		return printJSON(cmd.OutOrStdout(), document)
	}
	return printf(cmd, "%s", text)
}

func printf(cmd *cobra.Command, format string, args ...any) error {
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format, args...)
	return err
}

func warnf(cmd *cobra.Command, format string, args ...any) {
	printError(cmd.ErrOrStderr(), "warning: "+fmt.Sprintf(format, args...), "")
}

// table returns a heading and rows in columns.
func table(heading string, rows [][]string) string {
	var text strings.Builder
	t := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, strings.Join(strings.Fields(heading), "\t"))
	for _, r := range rows {
		for i := range r {
			r[i] = orDash(oneLine(r[i]))
		}
		fmt.Fprintln(t, strings.Join(r, "\t"))
	}
	_ = t.Flush() // a write to a Builder can't fail
	return text.String()
}

// palette says whether the output may have colours.
type palette bool

const noColours palette = false

func paletteFor(w io.Writer) palette { return palette(acceptsEscapes(w)) }

func (p palette) paint(t explain.Tone, line string) string {
	if !p {
		return line
	}
	return t.Paint(line)
}

// table returns a table with one tone for each row.
func (p palette) table(heading string, rows [][]string, tones []explain.Tone) string {
	lines := strings.Split(table(heading, rows), "\n")
	for i, t := range tones {
		lines[i+1] = p.paint(t, lines[i+1])
	}
	return strings.Join(lines, "\n")
}

// ago returns how long ago t was, in one or two units.
func ago(now, t time.Time) string {
	if t.IsZero() {
		return ""
	}
	d := max(now.Sub(t), 0)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%02dh", int(d.Hours())/24, int(d.Hours())%24)
}

// acceptsEscapes reports whether w is a terminal that accepts escape codes.
func acceptsEscapes(w io.Writer) bool {
	return isTerminal(w) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// oneLine makes untrusted text safe to print: it removes line breaks and escape codes.
func oneLine(s string) string { return status.OneLine(s) }

func orDash[T ~string](s T) T { return cmp.Or(s, "-") }
