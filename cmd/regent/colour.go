package main

import (
	"io"
	"strings"

	"github.com/regent/regent/policy/status"
)

// palette says whether the output may have colours.
type palette bool

const noColours palette = false

func paletteFor(w io.Writer) palette { return palette(acceptsEscapes(w)) }

func (p palette) paint(t status.Tone, line string) string {
	if !p {
		return line
	}
	return t.Paint(line)
}

// table returns a table with one tone for each row.
func (p palette) table(heading string, rows [][]string, tones []status.Tone) string {
	lines := strings.Split(table(heading, rows), "\n")
	for i, t := range tones {
		lines[i+1] = p.paint(t, lines[i+1])
	}
	return strings.Join(lines, "\n")
}
