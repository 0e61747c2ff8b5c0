package osproc

import (
	"strings"
	"testing"
)

func TestLastLinesAreShortAndSafe(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		`echo broken >&2; seq 10000`:                         "9996 | 9997 | 9998 | 9999 | 10000 | broken",
		`printf '\033[31mred\033[0m\000\377\302\233x\r\n\n'`: "red ? x",
		`head -c 1000000 /dev/zero | tr '\0' x`:              strings.Repeat("x", lastLineBytes) + "…",
		`exec >&- 2>&-`:                                      "",
	} {
		if e := shell(script + "; exit 3").run(t).Result(); e.LastLines != want || e.Status != 3 {
			t.Errorf("%s: exit %+v", script, e)
		}
	}
}
