package procinfo

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestParseStat(t *testing.T) {
	rest := func(state string, pgid, threads int, start uint64) string {
		return fmt.Sprintf(" %s 1 %d 3 4 5 6 7 8 9 10 11 12 13 14 15 16 %d 18 %d 20\n", state, pgid, threads, start)
	}
	ticks := [4]string{"11", "12", "13", "14"}
	for _, c := range []struct {
		in   string
		want Stat
	}{
		{"12 (sleep)" + rest("S", 11, 1, 99), Stat{12, 1, 11, 99, 'S', 1, ticks}},
		{"12 (a) Z 1 (b) c)" + rest("R", 12, 2, 5), Stat{12, 1, 12, 5, 'R', 2, ticks}},
		{"12 ()" + rest("Z", 12, 1, 5), Stat{12, 1, 12, 5, 'Z', 1, ticks}},
		{"12 (x)" + rest("X", 0, 0, 5), Stat{12, 1, 0, 5, 'X', 0, ticks}},
		{"12 (first thread ended)" + rest("Z", 12, 3, 5), Stat{12, 1, 12, 5, 'Z', 3, ticks}},
	} {
		got, err := parseStat(c.in)
		if err != nil || got != c.want {
			t.Errorf("%q: got %+v, %v", c.in, got, err)
		}
	}
	for _, in := range []string{"", "12", "12 (x", "12 )x(", "x (y)" + rest("S", 1, 1, 1), strings.Repeat("(", 10) + ")", "12 (x) S 1"} {
		if got, err := parseStat(in); !errors.Is(err, errStat) {
			t.Errorf("%q: got %+v, %v", in, got, err)
		}
	}
}

// The command in /proc/PID/stat may contain any bytes.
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
