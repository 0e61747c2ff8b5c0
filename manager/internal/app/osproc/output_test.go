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
		r := Runner{Output: func(line string, stderr bool) {
			if !stderr {
				t.Errorf("line %q is from the wrong stream", line)
			}
			got = append(got, line)
		}}
		r.copyLines(iotest.HalfReader(strings.NewReader(in)), true)
		if !slices.Equal(got, want) {
			t.Errorf("%d bytes: got %d lines, want %d", len(in), len(got), len(want))
		}
	}
}
