package config

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// Position is a position in a file. Line and Column count from 1, Column in characters. Line 0
// means the whole file.
type Position struct {
	File         string // name as the caller gave it, or as an include found it
	Line, Column int
}

func (p Position) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column)
}

func (p Position) compare(q Position) int {
	return cmp.Or(strings.Compare(p.File, q.File), cmp.Compare(p.Line, q.Line), cmp.Compare(p.Column, q.Column))
}

// Diagnostic is an error or a warning, with its position.
type Diagnostic struct {
	Position
	Message string // one line
	Hint    string // what the user can do; may be empty
	cause   error
}

// Error returns "FILE:LINE:COL: message", without the hint.
func (d Diagnostic) Error() string {
	if d.Position == (Position{}) {
		return d.Message
	}
	return d.Position.String() + ": " + d.Message
}

// Unwrap returns the cause, or nil.
func (d Diagnostic) Unwrap() error { return d.cause }

// Diagnostics are all errors of a configuration, in the order of the files.
type Diagnostics []Diagnostic

// Error returns one line for each error, and an indented line for its hint.
func (ds Diagnostics) Error() string {
	var lines []string
	for _, d := range ds {
		lines = append(lines, d.Error())
		if d.Hint != "" {
			lines = append(lines, "  hint: "+d.Hint)
		}
	}
	return strings.Join(lines, "\n")
}

// Unwrap makes errors.Is and errors.As work with each error.
func (ds Diagnostics) Unwrap() []error {
	errs := make([]error, len(ds))
	for i, d := range ds {
		errs[i] = d
	}
	return errs
}

// oneLine escapes line breaks and control characters, because messages quote text from files.
func oneLine(s string) string {
	var b strings.Builder
	for _, r := range s {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
			continue
		}
		b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
	}
	return b.String()
}
