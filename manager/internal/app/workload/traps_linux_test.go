package workload

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/internal/host/disk"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/config"
)

// In all texts, ~ is the top of the machine. A file is written as NAME=TEXT, and a link as NAME>TARGET.
func TestAnAppThatWouldStartEmptyIsFound(t *testing.T) {
	const (
		plain    = "app: {unit: x.service, nodes: [n@a, n@b]}"
		withData = "app: {unit: x.service, nodes: [n@a, n@b], data: ~/data}"

		withCopies = "app: {unit: x.service, nodes: [n@a, n@b], data: ~/data, copy_every: 10s}"
	)
	release := systemdunit.Outline{Commands: [][]string{{"sh", "~/store/bin/store"}}}
	own := systemdunit.Outline{StateDirs: []string{"~/state"}}
	redis := systemdunit.Outline{Names: []string{"cache.service", "redis-server@x.service"}, Commands: [][]string{{"redis-server", "~/redis.conf"}}}
	for name, c := range map[string]struct {
		apps    string
		outline systemdunit.Outline
		files   []string
		want    string
	}{
		"a node's directory":   {withData, own, []string{"data/mnesia/rabbit@db/msg_stores/x=1"}, `"~/data/mnesia/rabbit@db"`},
		"with a long name":     {withData, own, []string{"data/rabbit@db.example.com/schema.DAT=1"}, "rabbit@db.example.com"},
		"a mailbox":            {withData, own, []string{"data/info@db.example.com/cur/1.M2P3.db:2,S=1"}, ""},
		"a local mailbox":      {withData, own, []string{"data/info@db/cur/1=1"}, ""},
		"a snapshot":           {withData, own, []string{"data/home@202701041700/x=1"}, ""},
		"a container's name":   {withData, own, []string{"data/mnesia/rabbit@3f2a1b9c0d4e/schema.DAT=1"}, "rabbit@3f2a1b9c0d4e"},
		"a disposable part":    {"app: {unit: x.service, nodes: [n@a, n@b], disposable: ~/state/cache}", own, []string{"state/x=1", "state/cache/x=1"}, "~/state would stay"},
		"only such a part":     {"app: {unit: x.service, nodes: [n@a, n@b], disposable: ~/state/cache}", own, []string{"state/cache/x=1"}, ""},
		"a disposable link":    {"app: {unit: x.service, nodes: [n@a, n@b], disposable: ~/private}", own, []string{"private/x=1", "state>private"}, ""},
		"a disposable service": {"app: {unit: x.service, nodes: [n@a, n@b], disposable: ~/state}", redis, []string{"redis.conf=dir ~/state", "state/x=1"}, ""},
		"logs and locks":       {withData, own, []string{"data/db.pid=1", "data/db-bin.000001=1", "data/rabbit@db=1", "data/db/x=1"}, ""},
		"what was set aside":   {withData, own, []string{"data/.regent-app.set-aside-1/rabbit@db/schema.DAT=1"}, ""},
		"state without data":   {plain, own, []string{"state/sub/x=1"}, "~/state would stay"},
		"state beside data":    {withData, own, []string{"state/x=1", "data/x=1"}, "~/state would stay"},
		"disposable state":     {"app: {unit: x.service, nodes: [n@a, n@b], disposable: ~/state}", own, []string{"state/x=1"}, ""},
		"only a lock":          {plain, own, []string{"state/lock="}, ""},
		"no state yet":         {plain, own, nil, ""},
		"a link to the data":   {withData, own, []string{"data/x=1", "state>data"}, ""},
		"data is the link":     {withData, own, []string{"state/x=1", "data>state"}, ""},
		"data of the group":    {"app: {unit: x.service, with: [db]}, db: {command: [x], nodes: [n@a, n@b], data: ~/state}", own, []string{"state/x=1"}, ""},
		"a job's service":      {"app: {unit: x.service, with: [db], schedule: '0 3 * * *'}, db: {command: [x], nodes: [n@a, n@b], data: ~/state}", own, []string{"state/x=1"}, ""},
		"what a job writes":    {"app: {unit: x.service, nodes: [n@a, n@b], schedule: '0 3 * * *'}", own, []string{"state/x=1"}, ""},
		"a part in the data":   {"app: {unit: x.service, nodes: [n@a, n@b], data: ~/state/a}", own, []string{"state/a/x=1", "state/b/x=1"}, "~/state/b would stay"},
		"Mnesia's schema":      {withData, own, []string{"data/schema.DAT=w\x08store@dbj"}, "store@db"},
		"a name in vm.args":    {withData, release, []string{"data/schema.DAT=w\x08store@dbj", "store/releases/1.0/vm.args=-sname store@db"}, ""},
		"half a name there":    {withData, release, []string{"data/schema.DAT=w\x08store@dbj", "store/releases/1.0/vm.args=-sname store"}, "store@db"},
		"ALTER SYSTEM":         {withCopies, own, []string{"data/pg/postgresql.conf=archive_mode = off", "data/pg/postgresql.auto.conf=archive_mode = 'on'"}, "archiving"},
		"another may lose it":  {plain + ", db: {command: [x], nodes: [n@a, n@b], disposable: ~/state}", own, []string{"state/x=1"}, "~/state would stay"},
		"data of another app":  {plain + ", db: {command: [x], nodes: [n@a, n@b], data: ~/state}", own, []string{"state/x=1"}, "~/state"},
		"a known service":      {withData, redis, []string{"redis.conf=dir ~/state", "state/.keep="}, "its state in ~/state "},
		"an included file":     {withData, redis, []string{"redis.conf=dir ~/state\ninclude ~/*.conf", "z.conf=dir ~/data", "state/x=1", "data/x=1"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				if err != nil {
					t.Fatal(err)
				}
			}
			top, err := filepath.EvalSymlinks(t.TempDir())
			check(err)
			inTop := func(text string) string { return strings.ReplaceAll(text, "~", top) }
			for _, file := range c.files {
				if link, target, isLink := strings.Cut(file, ">"); isLink {
					check(os.Symlink(target, filepath.Join(top, link)))
					continue
				}
				path, text, _ := strings.Cut(top+"/"+inTop(file), "=")
				check(os.MkdirAll(filepath.Dir(path), 0o700))
				check(os.WriteFile(path, []byte(text), 0o600))
			}
			files, err := config.Load(func(string) ([]byte, error) { return []byte(inTop("apps: {" + c.apps + "}")), nil }, "c.yaml")
			check(err)
			app, _ := files.App("app")
			outline := systemdunit.Outline{Names: c.outline.Names}
			for _, dir := range c.outline.StateDirs {
				outline.StateDirs = append(outline.StateDirs, inTop(dir))
			}
			for _, command := range c.outline.Commands {
				outline.Commands = append(outline.Commands, []string{command[0], inTop(command[1])})
			}
			found := Of(Definition{App: *app, Config: files, MountTable: onLocalDisk(t).MountTable}).trapsOf(outline, "db", Traces{Thorough: true})
			got := strings.Join(append(found.Empty, found.Alarms...), "\n")
			if len(found.Question.Places) > 0 {
				got += found.Question.Cause()
			}
			if !strings.Contains(got, inTop(c.want)) || c.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// A standby can't read the settings on a shared disk. Debian's defaults say nothing about such a service.
func TestSettingsOnAnAbsentDiskAreAwaited(t *testing.T) {
	top := disk.WithoutLinks(t.TempDir())
	text := "apps: {app: {unit: redis.service, nodes: [n@a, n@b], mount: {device: LABEL=a, path: " + top + "/disk}}}"
	files, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("disk", top+"/link"); err != nil {
		t.Fatal(err)
	}
	w := Of(Definition{App: files.Apps[0], Config: files})
	for dir, want := range map[string]bool{"/disk": true, "/link": true, "/local": false} {
		outline := systemdunit.Outline{Names: []string{"redis.service"}, Commands: [][]string{{"redis-server", top + dir + "/redis.conf"}}}
		if got := w.awaitsSettings(outline, true); got != want {
			t.Errorf("%s: got %v", dir, got)
		}
	}
}
