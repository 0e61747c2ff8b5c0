package compose

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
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

func TestLinksAreFollowedAlsoToWhatIsMissing(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err, os.Symlink("b/c", dir+"/a"), os.Symlink(dir+"/disk", dir+"/b"), os.Symlink("loop/x", dir+"/loop"), os.WriteFile(dir+"/file", nil, 0o600))
	for path, want := range map[string]place{"/a/d": {dir + "/disk/c/d", true, false}, "/file": {dir + "/file", false, true}, "": {dir, false, false}} {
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
	socket := fmt.Sprintf("@regent-test-%d", os.Getpid())
	l, err := net.Listen("unix", socket)
	must(t, err)
	daemon := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == "" {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = fmt.Fprint(w, answers[r.URL.Path])
	})}
	go func() { _ = daemon.Serve(l) }()
	defer func() { _ = daemon.Close() }()

	app := NewApp("web.compose", dir+"/compose.yaml", []string{"PATH=" + dir, "DOCKER_HOST=unix://" + socket})
	volumes := map[config.Storage]*Volume{}
	for name, want := range map[config.Storage]string{"db": dir, "new": "", "bound": "/srv/bound", "ext": "/srv/ext"} {
		volumes[name] = app.Volume(name, false)
		if got, err := volumes[name].Dir(t.Context()); got != want || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}

	declared := Declared{Data: []config.Storage{"db", "new", "bound", "ext"}, Mounts: []string{"/disk"}, Moves: true}
	if g, err := app.Gaps(declared); err != nil || !strings.HasSuffix(g.Remark(), "docker volume rm web_moved") {
		t.Errorf("a volume that only the files have moved to the disk: got %q, %v", g.Remark(), err)
	}
	declared.Data = append(declared.Data, "moved")
	if g, err := app.Gaps(declared); err != nil || g.Text() != "" {
		t.Errorf("with that volume in data: got %q, %v", g.Text(), err)
	}

	must(t, daemon.Close())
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
