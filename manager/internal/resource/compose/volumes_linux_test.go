package compose

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// fakeDaemon answers questions about the known paths, and notes all other requests.
type fakeDaemon struct {
	Daemon
	server  *http.Server
	changes chan string
}

func newFakeDaemon(t *testing.T, answers map[string]string) fakeDaemon {
	d := fakeDaemon{Daemon: Daemon{fmt.Sprintf("@regent-test-%d-%s", os.Getpid(), rand.Text())}, changes: make(chan string, 100)}
	l, err := net.Listen("unix", d.socket)
	must(t, err)
	d.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != "GET" {
			body, _ := io.ReadAll(r.Body)
			d.changes <- fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body)
		}
		if answers[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = fmt.Fprint(w, answers[r.URL.Path])
	})}
	go func() { _ = d.server.Serve(l) }()
	t.Cleanup(func() { _ = d.server.Close() })
	return d
}

// says checks that an error has a text, or that there is none if the text is empty.
func says(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %q", what, err, text)
	}
}

func TestAVolumeMustBeWhatTheFilesSay(t *testing.T) {
	full := t.TempDir()
	must(t, os.WriteFile(full+"/x", nil, 0o600))
	const share, other = `{"type": "cifs", "o": "password=secret"}`, "the volume web_db exists with another driver"
	at := func(dir string) string { return fmt.Sprintf(`{"Driver": "local", "Mountpoint": %q}`, dir) }
	for _, test := range []struct{ name, files, made, volumeDir, user, want string }{
		{name: "a new volume", files: "driver_opts: " + share},
		{name: "the same options", files: "driver_opts: " + share, made: `{"Driver": "local", "Options": ` + share + `}`},
		{name: "a plugin", files: "driver: rclone", made: `{"Driver": "rclone:latest"}`},
		{name: "an external volume", files: "external: true", made: `{"Driver": "nfs"}`, volumeDir: "/disk"},
		{name: "new options", files: "driver_opts: " + share, made: at(full), want: other},
		{name: "one more option", files: "driver_opts: {size: 1g}", made: at(full), want: other},
		{name: "options that have gone", made: `{"Driver": "local", "Options": ` + share + `}`, want: other},
		{name: "on the disk already", made: `{"Options": {"type": "none", "o": "bind", "device": "/disk/db"}}`, volumeDir: "/disk"},
		{name: "on another disk", made: `{"Options": {"type": "none", "o": "bind", "device": "/old/web_db"}}`, volumeDir: "/disk", want: other},
		{name: "an empty local volume", made: at(t.TempDir()), volumeDir: "/disk"},
		{name: "a local volume whose data has moved", made: at(full + "/gone"), volumeDir: "/disk"},
		{name: "a local volume with data", made: at(full), volumeDir: "/my disk", want: "mv -T " + full + " '/my disk/db'"},
		{name: "a local volume in use", made: at(t.TempDir()), volumeDir: "/disk", user: `{"Names": ["/backup"]}`, want: "docker rm backup"},
	} {
		m := modelOf(t, "{name: web, volumes: {db: {name: web_db, "+test.files+"}}}")
		m.VolumeDir = test.volumeDir
		m.moveVolumes()
		err := m.checkVolumes(t.Context(), newFakeDaemon(t, map[string]string{"/volumes/web_db": test.made, "/containers/json": "[" + test.user + "]"}).Daemon)
		if says(t, test.name, err, test.want); strings.Contains(fmt.Sprint(err), "secret") {
			t.Errorf("%s: the error quotes a password: %v", test.name, err)
		}
	}
}

func TestAnonymousVolumesOutliveTheirContainers(t *testing.T) {
	container := func(slice, volume, state string) string {
		return `{"Id": "c", "Name": "/web-db-1", "Created": "2020-01-01T00:00:00Z", "State": {` + state + `}, "HostConfig": {"CgroupParent": "` + slice + `"},
			"Mounts": [{"Name": "` + volume + `", "Destination": "/d", "RW": true}], "Config": {"Labels": {"com.docker.compose.project": "web",
			"com.docker.compose.project.working_dir": "/srv/web", "com.docker.compose.service": "db", "com.docker.compose.container-number": "1"}}}`
	}
	const (
		slice       = "regent-web.compose.slice"
		briefly     = `"StartedAt": "2020-01-01T00:00:01Z", "FinishedAt": "2020-01-01T00:00:09Z"`
		forDays     = `"StartedAt": "2020-01-01T00:00:01Z", "FinishedAt": "2020-01-09T00:00:00Z"`
		placeholder = `POST /containers/create .*"CgroupParent":"` + slice + `".*"Source":"old","Target":"/d"`
	)
	for _, test := range []struct{ name, noted, container, volume, changes, refusal string }{
		{name: "a takeover", container: container("", "new", briefly), volume: "new"},
		{name: "an upgrade", container: container(slice, "old", forDays), volume: "old"},
		{name: "a prune", noted: "old", volume: "old", changes: placeholder + ".*"},
		{name: "compose run", noted: "old", container: container("", "new", briefly), volume: "old", changes: "DELETE /containers/c " + placeholder + ".*"},
		{name: "a ledger that an older regent has not kept", noted: "old", container: container(slice, "new", forDays), volume: "new"},
		{name: "a removed volume", noted: "removed", container: container("", "new", briefly), volume: "new"},
		{name: "a new container on a volume that is years old", noted: "old", container: container("", "aged", briefly), refusal: "docker volume rm old"},
		{name: "days without regent", noted: "old", container: container("", "new", forDays), refusal: "docker volume rm old"},
	} {
		m := modelOf(t, "{name: web, services: {db: {volumes: [{type: volume, target: /d}]}}}")
		m.Slice, m.ledger = slice, ledger(t.TempDir()+"/dir/ledger")
		if test.noted != "" {
			must(t, m.ledger.write("web", []anonymousVolume{{Service: "db", Number: "1", Target: "/d", Name: test.noted}}))
		}
		answers := map[string]string{"/volumes/old": "{}", "/volumes/aged": `{"CreatedAt": "2010-01-01T00:00:00Z"}`, "/containers/create": "{}", "/containers/json": "[]", "/images/regent-saved:web-db-1-20200101-000001/json": "{}"}
		if test.container != "" {
			answers["/containers/json"], answers["/containers/c/json"] = `[{"Id": "c", "Labels": {"com.docker.compose.project": "web"}}]`, test.container
		}
		d := newFakeDaemon(t, answers)
		all, err := d.Containers(t.Context(), m)
		must(t, err)
		if says(t, test.name, m.checkAnonymous(t.Context(), d.Daemon, all), test.refusal); test.refusal != "" {
			continue
		}
		_, err = m.clearWay(t.Context(), d.Daemon, slog.New(slog.DiscardHandler), m.hasVolumeToMove)
		noted, unreadable := m.ledger.read("web")
		if must(t, err, unreadable); len(noted) != 1 || noted[0].Name != test.volume {
			t.Errorf("%s: the ledger has %v", test.name, noted)
		}
		var changes strings.Builder
		for len(d.changes) > 0 {
			changes.WriteString(<-d.changes)
		}
		if !regexp.MustCompile("^" + test.changes + "$").MatchString(changes.String()) {
			t.Errorf("%s: Docker gets %s", test.name, changes.String())
		}
	}
}

func TestLinksAreFollowedAlsoToWhatIsMissing(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err, os.Symlink("b/c", dir+"/a"), os.Symlink(dir+"/disk", dir+"/b"), os.Symlink("loop/x", dir+"/loop"), os.WriteFile(dir+"/file", nil, 0o600))
	for path, want := range map[string]place{"/a/d": {real: dir + "/disk/c/d", missing: true}, "/file": {real: dir + "/file", file: true}, "": {real: dir}} {
		if got := lookAt(dir + path); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
	if got := lookAt(dir + "/loop"); !within(got.real, dir) {
		t.Errorf("a cycle gives %v", got)
	}
}

func TestTheDirectoryOfAVolume(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	const model = `{"name": "web", "services": {"s": {"image": "i", "volumes": [{"type": "volume", "source": "db"}, {"type": "volume", "source": "new"},
		{"type": "volume", "source": "bound"}, {"type": "volume", "source": "ext"}, {"type": "volume", "source": "moved"}]}},
		"volumes": {"moved": {"name": "web_moved", "driver_opts": {"type": "none", "o": "bind", "device": "/disk/ledger"}}, "db": {"name": "web_db"}, "new": {"name": "web_new"},
		"bound": {"name": "web_bound", "driver_opts": {"o": "bind", "device": "/srv/bound"}}, "ext": {"name": "ext", "external": true}}}`
	must(t, err, os.WriteFile(dir+"/compose.yaml", []byte(model), 0o600), os.WriteFile(dir+"/docker", []byte("#!/bin/sh\nexec /bin/cat compose.yaml\n"), 0o700))
	answers := map[string]string{
		"/info": "{}", "/images/i/json": "{}", "/volumes/web_db": fmt.Sprintf(`{"Driver": "local", "Mountpoint": %q, "Options": null}`, dir),
		"/volumes/web_moved": `{"Driver": "local", "Mountpoint": "/old", "Options": null}`,
		"/volumes/ext":       `{"Driver": "local", "Mountpoint": "/unmounted", "Options": {"type": "none", "o": "bind", "device": "/srv/ext"}}`,
	}
	daemon := newFakeDaemon(t, answers)

	app := NewApp("web.compose", dir+"/compose.yaml", "", []string{"PATH=" + dir, "DOCKER_HOST=unix://" + daemon.socket})
	volumes := map[config.Storage]*Volume{}
	for name, want := range map[config.Storage]string{"db": dir, "new": "", "bound": "/srv/bound", "ext": "/srv/ext"} {
		volumes[name] = app.Volume(name, false)
		if got, err := volumes[name].Dir(t.Context()); got != want || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}

	declared := Declared{Data: []config.Storage{"db", "new", "bound", "ext"}, Mounts: []string{"/disk"}, Moves: true}
	if g, err := app.Gaps(declared); err != nil || g.Text() != "" {
		t.Errorf("with a place for each volume: got %q, %v", g.Text(), err)
	}
	moving := NewApp("web.compose", dir+"/compose.yaml", "/disk/v", app.spec.Env)
	if got, err := moving.Volume("db", true).Dir(t.Context()); got != "/disk/v/db" || err != nil {
		t.Errorf("with volume_dir: got %q, %v", got, err)
	}
	declared.Data = []config.Storage{"bound", "ext"}
	if g, err := moving.Gaps(declared); err != nil || g.Text() != "" {
		t.Errorf("volume_dir is the place of the plain volumes, but got %q, %v", g.Text(), err)
	}

	must(t, daemon.server.Close())
	volumes["db"].read = time.Now().Add(-2 * rereadEvery)
	if got, err := volumes["db"].Dir(t.Context()); got != dir || err != nil {
		t.Errorf("a known volume without Docker: got %q, %v", got, err)
	}
	for _, v := range []*Volume{volumes["new"], app.Volume("db", false)} {
		if got, err := v.Dir(t.Context()); !errors.Is(err, ErrSilent) {
			t.Errorf("%s is unknown without Docker, but got %q, %v", v.name, got, err)
		}
	}
}
