package samehost

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/internal/host/private"
)

func TestGroupsFileListsOnlyRemainingGroups(t *testing.T) {
	g := newGroups(t)
	a, b, warden := Group{App: "a", PGID: 100, StartTime: 7, Cgroup: "/c g/regent-life/3"}, Group{App: "b-2@x", PGID: 101, StartTime: 8}, Group{PGID: 102, StartTime: 9}
	for _, group := range []Group{a, b, warden} {
		if err := g.Add(group); err != nil {
			t.Fatal(err)
		}
	}
	g.Remove(b)
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	got, err := readGroupsFile(g.Path())
	if err != nil || got.pid != os.Getpid() || !slices.Equal(got.groups, []Group{a, warden}) {
		t.Errorf("got %v, %v", got, err)
	}
	if err := g.Add(a); err == nil {
		t.Error("Add to a closed list succeeded")
	}
}

func newGroups(t *testing.T) *Groups {
	t.Helper()
	g, err := CreateGroups(filepath.Join(t.TempDir(), "groups"), "life")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func TestGroupsFileOfAnEarlierRunIsKept(t *testing.T) {
	g := newGroups(t)
	if _, err := CreateGroups(filepath.Dir(g.Path()), "life"); !errors.Is(err, os.ErrExist) {
		t.Errorf("got %v", err)
	}
}

func TestGroupsFileStaysSmall(t *testing.T) {
	g := newGroups(t)
	keep := Group{App: "keep", PGID: 99, StartTime: 1}
	if err := g.Add(keep); err != nil {
		t.Fatal(err)
	}
	for i := range 10_000 {
		group := Group{App: "restless", PGID: 1000 + i, StartTime: uint64(i)}
		if err := g.Add(group); err != nil {
			t.Fatal(err)
		}
		g.Remove(group)
	}
	Tidying.Flush()
	info, err := os.Stat(g.Path())
	if err != nil || info.Size() > 2*compactAbove {
		t.Errorf("size %d, %v", info.Size(), err)
	}
	if got, err := readGroupsFile(g.Path()); err != nil || !slices.Equal(got.groups, []Group{keep}) {
		t.Errorf("got %v, %v", got, err)
	}
	names, err := filepath.Glob(g.Path() + "*")
	if err != nil || len(names) != 1 {
		t.Errorf("left behind: %v, %v", names, err)
	}
}

func TestUnreadableGroupsFileIsNoProofOfDeath(t *testing.T) {
	const header = "regent groups 2 77 5\n"
	good := header + "+ 100 7 a\n"
	for name, content := range map[string]string{
		"empty":            "",
		"other header":     "regent groups 1\n",
		"no node":          "regent groups 2 77\n",
		"node and more":    "regent groups 2 77 5 x\n",
		"cut header":       header[:len(header)-1],
		"cut line":         good[:len(good)-1],
		"cut to a verb":    good + "+",
		"zeros":            good + "\x00\x00\x00\x00\n",
		"unknown verb":     good + "* 100 7 a\n",
		"field missing":    good + "+ 100 7\n",
		"field too many":   good + "+ 100 7 a b\n",
		"no app":           good + "+ 100 7 \n",
		"group of reader":  good + "+ 0 7 a\n",
		"group of init":    good + "+ 1 7 a\n",
		"negative group":   good + "+ -5 7 a\n",
		"negative time":    good + "+ 5 -7 a\n",
		"second spelling":  good + "+ 0100 7 a\n",
		"number too large": good + "+ 99999999999999999999 7 a\n",
		"blank line":       good + "\n",
		"any cgroup":       good + `+ 100 7 a "/sys/fs/cgroup/system.slice/3"` + "\n",
		"another's cgroup": good + `+ 100 7 a "/sys/fs/cgroup/regent-other/3"` + "\n",
		"a way out":        good + `+ 100 7 a "/sys/fs/cgroup/regent-life/../3"` + "\n",
		"all its cgroups":  good + `+ 100 7 a "/sys/fs/cgroup/regent-life"` + "\n",
	} {
		if got, err := readGroupsFile(written(t, content)); !errors.Is(err, ErrNoProof) || errors.Is(err, private.ErrUnsafe) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
	if got, err := readGroupsFile(written(t, good)); err != nil || len(got.groups) != 1 {
		t.Errorf("a good one: got %v, %v", got, err)
	}
	for _, path := range []string{t.TempDir(), filepath.Join(t.TempDir(), "none")} {
		if got, err := readGroupsFile(path); !errors.Is(err, ErrNoProof) {
			t.Errorf("%s: got %v, %v", path, got, err)
		}
	}
}

// written creates a groups file with the given content and returns its path.
func written(t *testing.T, content string) string {
	t.Helper()
	g := newGroups(t)
	if err := os.WriteFile(g.Path(), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return g.Path()
}

func FuzzParseLine(f *testing.F) {
	for _, s := range []string{"+ 100 7 a", `+ 100 7 a "/sys/fs/cgroup/x 1"`, "+ 100 7 a /x", "- 2 18446744073709551615 -", "+ 1 1 a", "+  2 3", ""} {
		f.Add(s + "\n")
	}
	f.Fuzz(func(t *testing.T, s string) {
		verb, g, err := parseLine(s)
		if err == nil && g.line(verb) != s {
			t.Errorf("%q read as %+v is written as %q", s, g, g.line(verb))
		}
		if err == nil && g.PGID <= 1 {
			t.Errorf("%q names group %d", s, g.PGID)
		}
	})
}

// The parser must never return a process group ID below 2. Killing group 0 or 1 would hit the caller's
// own group or all processes.
func FuzzParseGroupsFile(f *testing.F) {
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

func TestBoottimeGrows(t *testing.T) {
	a := Boottime()
	for Boottime() == a {
	}
	if b := Boottime(); b <= a {
		t.Errorf("%v after %v", b, a)
	}
}

func TestLineKeepsTheUnit(t *testing.T) {
	for _, g := range []Group{
		{App: "web", PGID: 7, Unit: "a@b.service"},
		{App: "web", PGID: 7, Unit: "a.service", Cgroup: "/x", Local: true},
		{App: "unit", PGID: 7, Cgroup: "/x unit=y"},
	} {
		if _, got, err := parseLine(g.line(lineAdd)); err != nil || got != g {
			t.Errorf("%q: got %+v, %v", g.line(lineAdd), got, err)
		}
	}
}
