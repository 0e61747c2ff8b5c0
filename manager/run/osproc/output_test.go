package osproc

import (
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

func TestOutputIsCutIntoLines(t *testing.T) {
	long := strings.Repeat("x", lineMax)
	for in, want := range map[string][]string{
		"":                      nil,
		"a\nb\r\n\nc":           {"a", "b", "", "c"},
		"\n":                    {""},
		long + "\nnext\n":       {long, "next"},
		long + long + "y\nz":    {long, long, "y", "z"},
		long[1:] + "\n" + "a\n": {long[1:], "a"},
	} {
		var got []string
		copyLines(iotest.HalfReader(strings.NewReader(in)), Stderr, func(l Line) {
			if l.Stream != Stderr {
				t.Errorf("line %+v", l)
			}
			got = append(got, l.Text)
		})
		if !slices.Equal(got, want) {
			t.Errorf("%d bytes: got %d lines, want %d", len(in), len(got), len(want))
		}
	}
}
