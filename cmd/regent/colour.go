package main

import (
	"io"
	"strings"
)

// tone is the colour of a line, as a parameter of an escape code.
type tone string

const (
	toneNormal  tone = ""
	toneAlarm   tone = "31" // red
	toneWarning tone = "33" // yellow
)

// palette says whether the output may have colours.
type palette bool

const noColours palette = false

func paletteFor(w io.Writer) palette { return palette(acceptsEscapes(w)) }

func (p palette) paint(t tone, line string) string {
	if !p || t == toneNormal {
		return line
	}
	return "\x1b[" + string(t) + "m" + line + "\x1b[0m"
}

// table returns a table with one tone for each row.
func (p palette) table(heading string, rows [][]string, tones []tone) string {
	lines := strings.Split(table(heading, rows), "\n")
	for i, t := range tones {
		lines[i+1] = p.paint(t, lines[i+1])
	}
	return strings.Join(lines, "\n")
}
