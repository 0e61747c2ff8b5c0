package compose

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
)

func declare(t *testing.T, keys string) Declared {
	t.Helper()
	c, err := config.Load(func(string) ([]byte, error) { return []byte("apps: {web: {compose: /c.yaml, " + keys + "}}"), nil }, "c.yaml")
	if err != nil {
		t.Fatalf("%s: %v", keys, err)
	}
	return Declared{Data: c.Apps[0].Data, Disposable: c.Apps[0].Disposable, Mounts: []string{"/disk"}, Moves: true}
}

// withLines replaces those keys for which there is a line.
func withLines(t *testing.T, keys string, lines []string) Declared {
	d, added := declare(t, keys), declare(t, strings.Join(lines, ", "))
	if len(added.Data) > 0 {
		d.Data = added.Data
	}
	if len(added.Disposable) > 0 {
		d.Disposable = added.Disposable
	}
	return d
}

// storesOf takes words such as "db", "/srv/a:ro" and "" for the mounts of one service.
func storesOf(t *testing.T, sources ...string) []store {
	m := Model{resolved: decode[resolved](t, `{"services": {"s": {}}, "volumes": {
		"db": {"name": "web_db"}, "no": {"name": "web_no"}, "1": {"name": "web_1"}, "ext": {"name": "my.ext", "external": true},
		"nfs": {"driver_opts": {"type": "nfs", "o": "addr=nas,rw", "device": ":/x"}}, "media": {"driver_opts": {"type": "nfs", "o": "addr=nas,ro"}},
		"bound": {"driver": "local", "driver_opts": {"type": "none", "o": "rw,bind", "device": "/srv/bound/"}},
		"ondisk": {"driver_opts": {"o": "bind", "device": "/disk/x"}}, "ram": {"driver_opts": {"type": "tmpfs", "device": "tmpfs"}},
		"plugin": {"driver": "rclone"}, "block": {"driver_opts": {"type": "ext4", "device": "/dev/sdb"}}}}`)}
	for i, source := range sources {
		v := volume{Type: "volume", Target: fmt.Sprint("/t", i)}
		if v.Source, v.ReadOnly = strings.CutSuffix(source, ":ro"); strings.HasPrefix(source, "/") {
			v.Type = "bind"
		}
		m.Services["s"].Volumes = append(m.Services["s"].Volumes, v)
	}
	return m.stores("/var/lib/docker")
}

func lookAtExample(path string) place {
	links := map[string]string{"/srv/todisk": "/disk/a", "/srv/web/away": "/mnt/away"}
	return place{real: cmp.Or(links[path], path), missing: path == "/srv/new", file: strings.HasSuffix(path, ".conf") || strings.HasSuffix(path, ".sock")}
}

func TestWhichStoresNeedAPlace(t *testing.T) {
	for _, test := range []struct{ sources, keys, line, unknown string }{
		{"db|ext|nfs|bound||/srv/a/", "", `data: [/srv/a, bound, db, ext, "s:/t4"]`, ""},
		{"db:ro|/srv/a:ro|media|ram|/srv/site.conf|/srv/app.sock", "", "", ""},
		{"/var/run/docker.sock|/etc/localtime|/etc/timezone|/run/dbus|/dev|/dev/shm|/sys/fs/cgroup|/proc|/lib/modules", "", "", ""},
		{"/running|/run/media/usb|/etc/letsencrypt|/srv/new", "", "data: [/etc/letsencrypt, /run/media/usb, /running, /srv/new]", ""},
		{"db|db:ro", "", "data: [db]", ""},
		{`/srv/my files|/srv/a, "b": #c|/srv/$ü|no|1`, "", `data: ["/srv/$ü", "/srv/a, \"b\": #c", "/srv/my files", "1", "no"]`, ""},
		{"/|/tmp|plugin|block|db", "", "data: [db] and disposable: [/, block, plugin]", ""},
		{"/|/tmp|/tmp/a|/srv/a|db", "disposable: [/, /tmp]", "data: [/srv/a, db]", ""},
		{"/var/log/web|/srv/web/logs|/srv/web/cache|/srv/web/catalog", "", "data: [/srv/web/catalog]", ""},
		{"/disk|/disk/a|ondisk|/srv/todisk|/disk2", "", "data: [/disk2]", ""},
		{"db|ext|bound|", `data: [web_db, my.ext, /srv/bound], disposable: "s:/t3"`, "", ""},
		{"db", "data: /var/lib/docker/volumes/web_db/_data", "", ""},
		{"/srv/web/a|/srv/web/away|/srv/website", "data: /srv/web", "data: [/srv/web, /srv/web/away, /srv/website]", ""},
		{"/srv/a", "data: /srv/a/db", "data: [/srv/a/db, /srv/a]", ""},
		{"/srv/site.conf|db:ro", "disposable: [/srv/site.conf, db]", "", ""},
		{"db", "data: [db, /srv/typo], disposable: [cache, 's:/x']", "", "/srv/typo in data, cache in disposable, s:/x in disposable"},
		{"db", "data: bd", "data: [db]", "bd in data"},
	} {
		all := storesOf(t, strings.Split(test.sources, "|")...)
		g := declare(t, test.keys).gaps(all, lookAtExample)
		if strings.Join(g.lines, " and ") != test.line || strings.Join(g.unknown, ", ") != test.unknown {
			t.Errorf("%+v: got %+v", test, g)
		}
		if text := g.Text(); (text == "") != (test.line+test.unknown == "") || !strings.HasSuffix(text, test.line) || !strings.Contains(text, test.unknown) {
			t.Errorf("%+v: the text is %q", test, text)
		}
		if test.line != "" {
			if left := withLines(t, test.keys, g.lines).gaps(all, lookAtExample).Text(); left != "" {
				t.Errorf("%+v: with the line, %s", test, left)
			}
		}
	}
}

func TestALocalAppNeedsNoEntries(t *testing.T) {
	g := Declared{Disposable: []config.Storage{"cache"}}.gaps(storesOf(t, "db"), lookAtExample)
	if want := "no volume or bind mount matches cache in disposable. Correct or remove that"; g.Text() != want {
		t.Errorf("got %q", g.Text())
	}
}

func TestTheVolumesOfAnImageCountUnlessSomethingIsMountedThere(t *testing.T) {
	m := Model{resolved: decode[resolved](t, `{"services": {
		"a": {"volumes": [{"type": "bind", "source": "/x", "target": "/bound/", "read_only": true}, {"type": "tmpfs", "target": "/ram"}], "tmpfs": ["/tmp:size=1m"]},
		"b": {"volumes_from": ["a:ro", "container:other"]}}}`)}
	m.Services["a"].image.Config.Volumes = map[string]struct{}{"/bound": {}, "/ram": {}, "/tmp": {}, "/data/": {}}
	m.Services["b"].image.Config.Volumes = map[string]struct{}{"/bound": {}, "/data": {}, "/own": {}}
	if got := declare(t, "").gaps(m.stores("/"), lookAtExample).lines; fmt.Sprint(got) != `[data: ["a:/data", "b:/own"] disposable: ["container:other"]]` {
		t.Errorf("got %s", got)
	}
}

func TestARemarkNeverHasHalfALine(t *testing.T) {
	var sources []string
	for i := range 40 {
		sources = append(sources, fmt.Sprint("/opt/mail/data/conf/service", i))
		g := declare(t, "").gaps(storesOf(t, sources...), lookAtExample)
		if r := g.Remark().Sentence(); len(r) > remarkMax || r != g.Text() && (i < 5 || !strings.HasSuffix(r, "regent apply --dry-run")) {
			t.Fatalf("with %d mounts: %s", i+1, r)
		}
	}
}

func TestWhichVolumesCanGetAStamp(t *testing.T) {
	all := storesOf(t, "", "db", "nfs", "bound", "ram", "plugin", "block")
	for name, want := range map[config.Storage]string{
		"s:/t0": "<nil>", "db": "<nil>", "web_db": "<nil>", "bound": "<nil>",
		"nfs": "use a bind mount", "ram": "only in memory", "plugin": "can't look into", "block": "can't look into", "ext": "the volumes are: block, bound, db,",
	} {
		if _, err := stampable(all, name); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}
