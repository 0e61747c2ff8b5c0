package samehost

import (
	"strings"
	"testing"
)

// FuzzParseList: a list of groups is read to the last byte, and what it names
// may be killed: never 0 or 1, nor less.
func FuzzParseList(f *testing.F) {
	const header = "regent groups 2 77 5\n"
	for _, text := range []string{
		header, header + "+ 77 5 app\n+ 78 6 -\n- 77 5 app\n", header + "+ 77 5 app", header + "+ 1 5 app\n", "regent groups 1\n", "",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		l, err := parseGroupsFile(text)
		if err != nil {
			if len(l.groups) > 0 {
				t.Errorf("%q: %v, and groups", text, err)
			}
			return
		}
		var again strings.Builder
		again.WriteString(header)
		for _, g := range l.groups {
			if g.PGID <= 1 {
				t.Errorf("%q: %+v", text, g)
			}
			again.WriteString(g.line(lineAdd))
		}
		if got, err := parseGroupsFile(again.String()); err != nil || len(got.groups) != len(l.groups) {
			t.Errorf("%q: %v, %v, want %v", again.String(), got, err, l.groups)
		}
	})
}

// FuzzParseStat: a line of the process table is understood, or it is an error;
// the command in it may be anything.
func FuzzParseStat(f *testing.F) {
	f.Add("77 (a) b) S 1 77 77 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 1 0 12345 0 0")
	f.Add("77 (sh")
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := parseStat(text)
		if err == nil && !strings.Contains(text, string(p.State)) {
			t.Errorf("%q: %+v", text, p)
		}
	})
}
