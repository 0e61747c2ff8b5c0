package unit

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestMissingPartsOfAUnit(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a unit has Unix paths")
	}
	dir := t.TempDir()
	there, text, gone, link := filepath.Join(dir, "there"), filepath.Join(dir, "a.env"), filepath.Join(dir, "gone"), filepath.Join(dir, "link")
	for _, err := range []error{os.WriteFile(there, nil, 0o755), os.WriteFile(text, nil, 0o644), os.Symlink("/disk/app", link)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(args ...string) []program { return []program{{path: args[0], args: args}} }
	env := environment{
		hasAccount:   func(_, name string) bool { return name == "www" },
		loadState:    func(unit string) string { return strings.TrimSuffix(unit, ".socket") },
		mountedLater: func(file string) bool { return strings.HasPrefix(file, "/srv/") },
	}
	for name, c := range map[string]struct {
		parts
		want []string
	}{
		"whole":               {parts{start: run(there), user: "www", group: "www", envFiles: []string{text, dir + "/*.env"}}, nil},
		"all three":           {parts{start: run(gone), user: "api", envFiles: []string{gone}}, []string{"its program: stat " + gone, "its user api", "its EnvironmentFile: stat " + gone}},
		"named once":          {parts{before: run(gone, "-t"), start: run(gone)}, []string{gone}},
		"an earlier line":     {parts{before: run(gone), start: run(there)}, []string{gone}},
		"an optional line":    {parts{before: []program{{path: gone, optional: true}}, start: run(there)}, nil},
		"not executable":      {parts{start: run(text)}, []string{"is not executable"}},
		"a link to nowhere":   {parts{start: run(link)}, []string{"/disk/app"}},
		"in the search path":  {parts{start: run("there"), searchPath: []string{"/nowhere", dir}}, nil},
		"in no search path":   {parts{start: run("gone"), searchPath: []string{dir}}, []string{"gone is not in systemd's search path"}},
		"a group":             {parts{group: "api"}, []string{"its group api"}},
		"a user and a group":  {parts{user: "api", group: "certs"}, []string{"its user api", "its group certs"}},
		"the user's group":    {parts{user: "api", group: "api"}, []string{"its user api"}},
		"required units":      {parts{needs: []string{"loaded.socket", "masked.socket", "not-found.socket"}}, []string{"unmask masked.socket", "not-found.socket, which does not exist"}},
		"no match":            {parts{envFiles: []string{dir + "/*.conf"}}, []string{"*.conf"}},
		"downloaded":          {parts{before: run(there, "-o", gone), start: run(gone)}, nil},
		"in its own root":     {parts{start: run(gone), ownRoot: true}, nil},
		"on a required mount": {parts{start: run("/srv/app/run"), envFiles: []string{"/srv/app/env"}}, nil},
		"made by a service":   {parts{envFiles: []string{gone}, pulls: []string{"secrets.service"}}, nil},
		"made at run time":    {parts{envFiles: []string{"/run/no-such-app/env"}}, nil},
	} {
		env.startsService = func() bool { return len(c.pulls) > 0 }
		got := c.missing("app.service", env)
		if len(got) != len(c.want) {
			t.Errorf("%s: got %v, want %q", name, got, c.want)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(fmt.Sprint(got[i]), want) {
				t.Errorf("%s: %q lacks %q", name, got[i], want)
			}
		}
	}
}
