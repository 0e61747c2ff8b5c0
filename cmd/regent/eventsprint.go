package main

import (
	"bytes"
	"cmp"
	"io"

	"github.com/regent/regent/policy/audit"
)

// pipeAtomic is the longest write that Linux puts into a pipe in one piece. Standard error may be the same pipe.
const pipeAtomic = 4096

// printEvents prints one line for each event. It writes many lines at once, but never a part of one.
// An event that has no JSON is left out, and the first such error is the result.
func printEvents(out io.Writer, events []audit.Event, asJSON bool) (failure error) {
	var lines bytes.Buffer
	for _, e := range events {
		earlier := lines.Len()
		if asJSON {
			err := printJSON(&lines, e)
			failure = cmp.Or(failure, err)
		} else {
			lines.WriteString(eventLine(e) + "\n")
		}
		if lines.Len() > pipeAtomic && earlier > 0 {
			if _, err := out.Write(lines.Next(earlier)); err != nil {
				return err
			}
		}
	}
	_, err := lines.WriteTo(out)
	return cmp.Or(failure, err)
}
