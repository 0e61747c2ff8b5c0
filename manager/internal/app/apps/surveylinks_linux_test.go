package apps

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/bubble"
)

// machineWith makes a few directories and files, and the links, each written as "name>target". In all texts, ~ is its top.
func machineWith(t *testing.T, links ...string) (top string) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	top, err := filepath.EvalSymlinks(t.TempDir())
	check(err)
	for _, dir := range []string{"db/pg_tblspc", "db/base", "db2", "wal/1", "wal/2", "wal/3", "wal/4", "wal/5"} {
		check(os.MkdirAll(filepath.Join(top, dir), 0o700))
	}
	check(os.WriteFile(top+"/file", nil, 0o600))
	check(syscall.Mkfifo(top+"/pipe", 0o600))
	for _, link := range links {
		name, target, _ := strings.Cut(strings.ReplaceAll(link, "~", top), ">")
		check(os.Symlink(target, filepath.Join(top, name)))
	}
	return top
}

func loadApps(t *testing.T, top, apps string) *config.Config {
	text := strings.ReplaceAll("apps: {"+apps+"}", "~", top)
	c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestTheSurveyNamesLinksOutOfTheData(t *testing.T) {
	const (
		start  = "db: {command: [x], nodes: [n@a], "
		plain  = start + "data: ~/db}"
		wal    = "db/pg_wal>~/wal"
		walOut = `"~/db/pg_wal" leads to "~/wal"`
	)
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	var r Reloader
	r.Runners = &Runners{Host: workload.Host{Guard: &guard.Guard{}}, Dirs: &Dirs{}}
	r.Roster = new(roster.Roster)
	r.Roster.Self = "n@a"

	for name, c := range map[string]struct {
		apps, links string
		want        string // the list in the warning
	}{
		"absolute":         {plain, wal, walOut},
		"relative":         {plain, "db/pg_wal>../wal", walOut},
		"a chain":          {plain, "db/pg_wal>../hop hop>wal db/second>pg_wal", walOut},
		"a tablespace":     {plain, "db/pg_tblspc/16384>../../wal", `"~/db/pg_tblspc/16384" leads to "~/wal"`},
		"a file":           {plain, "db/orders>~/file", `"~/db/orders" leads to "~/file"`},
		"a similar name":   {plain, "db/more>~/db2", `"~/db/more" leads to "~/db2"`},
		"an odd name":      {plain, "db/%s\n\x1b\xff>~/wal", `"~/db/%s\n\x1b\xff" leads to "~/wal"`},
		"data behind link": {start + "data: ~/to}", "to>db db/in>~/db/base " + wal, `"~/to/pg_wal" leads to "~/wal"`},
		"with a database":  {start + "data: ~/db, copy_every: 1m, database_copies: use}", wal, walOut},
		"on a mount":       {start + "mount: {device: /dev/x, path: ~/db}}", wal, walOut},
		"another app":      {plain + ", other: {command: [x], nodes: [n@a], data: ~/wal}", wal, walOut},
		"not there yet":    {plain, "db/pg_wal>/mnt/no-such-disk/wal", `"~/db/pg_wal" leads to "/mnt/no-such-disk/wal"`},
		"many": {plain, "db/base/a>~/wal/1 db/base/b>~/wal/2 db/x>~/wal/3 db/y>~/wal/4 db/z>~/wal/5",
			`"~/db/x" leads to "~/wal/3", "~/db/y" leads to "~/wal/4", "~/db/z" leads to "~/wal/5", and 2 more`},

		"inside":            {plain, "db/a>base db/b>~/db/base db/base/c>.. db/d>~/back back>db/base", ""},
		"nowhere":           {plain, "db/a>gone/too db/b>b db/lock>host-4711", ""},
		"of an ended run":   {plain, "db/a>/tmp/gone/Socket db/b>/srv/gone/db.sock db/c>/run/gone db/d>/etc/ssl/gone.pem", ""},
		"the system":        {plain, "db/a>/etc/passwd db/b>/usr/share db/c>/dev/null db/d>/var/log db/e>/ db/f>/tmp db/g>/bin/sh", ""},
		"no file":           {plain, fmt.Sprint("db/a>~/pipe db/b>/dev/fd/", log.Fd()), ""},
		"a second dir":      {start + "data: [~/db, ~/wal]}", wal, ""},
		"the group's data":  {plain + ", other: {command: [x], with: [db], data: ~/wal}", wal, ""},
		"the app's disk":    {start + "data: ~/db, mount: {device: /dev/x, path: ~/wal}}", wal, ""},
		"data that is none": {start + "data: [~/pipe, ~/file, ~/gone]}", wal, ""},
		"Compose":           {"db: {compose: /srv/c.yaml, nodes: [n@a], data: ~/db}", wal, ""},
		"not on this node":  {"db: {command: [x], nodes: [n@b], data: ~/db}", wal, ""},
	} {
		top := machineWith(t, strings.Split(c.links, " ")...)
		files := loadApps(t, top, c.apps)
		bubble.Test(t, func(t *testing.T) { // the search has a time limit
			got := strings.ReplaceAll(r.surveyLinks(files)["db"], top, "~")
			named := strings.Contains(got, "moves: "+c.want+". Add their directory to data")
			if c.want == "" && got != "" || c.want != "" && !named {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestAWarningAboutLinksMakesNoAppLookCopied(t *testing.T) {
	s := config.Survey{Copies: map[policy.App][]string{"db": {"a database"}}, Storage: map[policy.App]string{}}
	addWarnings(&s, "db", "a link")
	addWarnings(&s, "web", "a link", "a trap")
	if !slices.Equal(s.Copies["db"], []string{"a database", "a link"}) || s.Copies["web"] != nil || s.Storage["web"] != "a link\na trap" {
		t.Errorf("got %q and %q", s.Copies, s.Storage)
	}
}

func TestOnlyADirectoryCanBeData(t *testing.T) {
	top := machineWith(t, "to-file>file", "to-db>db")
	for data, refused := range map[string]bool{
		"db": false, "to-db": false, "gone": false, "file": true, "to-file": true, "file/below": true, "pipe": true,
	} {
		c := loadApps(t, top, "db: {command: [x], data: [~/wal, ~/"+data+"]}")
		bubble.Test(t, func(t *testing.T) {
			err := checkDataKind(workload.Of(workload.Definition{App: c.Apps[0], Config: c}))
			if refused != strings.Contains(fmt.Sprint(err), data+`" is not a directory. Put`) {
				t.Errorf("%s: got %v", data, err)
			}
		})
	}
}
