package api

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// releases has the commit of each version whose API must stay. Add a line for each new version.
var releases = map[string]string{
	"0.1.0": "6410a8deadd2c256e631d4c1bc53de6294982907",
	"0.2.0": "f42c8d479903fddbcee8d14c4a67f17c5fee125c",
	"0.3.0": "edc83e0f37b21b7d59fad49880b1a59e4dbdd569",
	"0.4.0": "8b30b1c2b46d27c29d3159598a17303942c0eb90",
	"0.5.0": "4e9b9b723bf32635066b988478c0df0934ac33ae",
	"0.6.0": "8dfd88ee73ae804ce614ff03e74ee7f5914c67ea",
}

const root = "../.."

func TestAPIOnlyGrows(t *testing.T) {
	l := newLoader()
	present := l.load(t, root)
	for version, commit := range releases {
		t.Run(version, func(t *testing.T) {
			for _, change := range broken(l.load(t, checkOut(t, commit)), present) {
				t.Errorf("%s. Programs for %s rely on it", change, version)
			}
		})
	}
}

// checkOut returns a directory with the files of a commit.
func checkOut(t *testing.T, commit string) string {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "release.tar")
	if out, err := exec.Command("git", "-C", root, "archive", "-o", archive, commit).CombinedOutput(); err != nil {
		stop := t.Skipf
		if os.Getenv("CI") == "true" {
			stop = t.Fatalf
		}
		stop("git can't read the commit %s: %v: %s\nIn a shallow clone, run: git fetch --unshallow", commit, err, out)
	}
	if out, err := exec.Command("tar", "-xf", archive, "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("tar: %v: %s", err, out)
	}
	return dir
}

func TestWhatBreaksTheAPI(t *testing.T) {
	const node = "type Node struct{ Name string }; func (*Node) Stop(force bool) {}"
	const alias = `import "m/a/internal/impl"; type Node = impl.Moved`
	moved := strings.ReplaceAll(node, "Node", "Moved")
	type files = map[string]string // without the package clause; an empty file is left out
	release := files{
		"a/node.go":               node,
		"a/a_linux.go":            "func OnLinux() {}",
		"a/a_darwin.go":           "func OnDarwin() {}",
		"a/a_windows.go":          "func OnWindows(int) {}",
		"b/b.go":                  `import "m/a"; func Start() *a.Node { return nil }`,
		"c/c.go":                  "const Limit = 1",
		"d/d.go":                  `import "m/internal/part"; var Part part.Shown`,
		"internal/part/shown.go":  "type Shown struct{ N int }",
		"internal/part/hidden.go": "type Hidden int",
		"tests/help/help.go":      "func Help() {}",
	}
	l := newLoader()
	load := func(t *testing.T, changes files) api {
		dir := t.TempDir()
		all := files{}
		for _, layer := range []files{release, changes} {
			for name, text := range layer {
				if delete(all, name); text != "" {
					all[name] = "package " + filepath.Base(filepath.Dir(name)) + "; " + text
				}
			}
		}
		all["go.mod"] = "module m\ngo 1.26"
		for name, text := range all {
			name = filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		return l.load(t, dir)
	}
	old := load(t, nil)
	for _, c := range []struct {
		name    string
		changes files
		want    string // empty: the API is not broken
	}{
		{"more names", files{"a/node.go": strings.Replace(node, "Name", "Name, Host", 1) + "; func New() {}", "e/e.go": "var E int"}, ""},
		{"less in tests and internal", files{"tests/help/help.go": "", "internal/part/hidden.go": ""}, ""},
		{"a move behind an alias", files{"a/node.go": alias, "a/internal/impl/impl.go": moved}, ""},

		{"no package", files{"c/c.go": ""}, "package c: removed"},
		{"no name", files{"c/c.go": "const limit = 1"}, "c.Limit: removed"},
		{"no method", files{"a/node.go": strings.Replace(node, "Stop", "stop", 1)}, "(*a.Node).Stop: removed"},
		{"no field", files{"a/node.go": strings.Replace(node, "Name", "name", 1)}, "a.Node.Name: removed"},
		{"another signature", files{"a/node.go": strings.Replace(node, "force bool", "", 1)}, "(*a.Node).Stop: changed from func(bool) to func()"},
		{"another value", files{"c/c.go": "const Limit = 2"}, "c.Limit: value changed from 1 to 2"},
		{"no comparison", files{"a/node.go": strings.Replace(node, "Name string", "Name string; Data []byte", 1)}, "a.Node: old is comparable, new is not"},
		{"on Linux", files{"a/a_linux.go": ""}, "a.OnLinux: removed (linux)"},
		{"on macOS", files{"a/a_darwin.go": ""}, "a.OnDarwin: removed (darwin)"},
		{"on Windows", files{"a/a_windows.go": "func OnWindows(uint) {}"}, "a.OnWindows: changed from func(int) to func(uint) (windows)"},
		{"a move that loses a field", files{"a/node.go": alias, "a/internal/impl/impl.go": strings.Replace(moved, "Name", "name", 1)}, "a.Node.Name: removed"},
		{"a move without an alias", files{"a/node.go": "", "b/b.go": moved + "; func Start() *Moved { return nil }"}, "a.Node: removed"},
		{"an internal type that programs see", files{"internal/part/shown.go": "type Shown struct{}"}, "internal/part.Shown.N: removed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := broken(old, load(t, c.changes))
			if c.want == "" && len(got) > 0 || c.want != "" && !slices.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
