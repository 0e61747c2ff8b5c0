package compose

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestCopiesFindAVolumeWhateverTheFilesSay(t *testing.T) {
	project, old, renamed, note := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()+"/dirs/db"
	file := project + "/compose.yaml"
	must(t, os.WriteFile(project+"/docker", []byte("#!/bin/sh\n/bin/grep -v typo compose.yaml\n"), 0o700))
	at := func(dir string) string { return fmt.Sprintf(`{"Driver": "local", "Mountpoint": %q}`, dir) }
	daemon := newFakeDaemon(t, map[string]string{
		"/info": "{}", "/images/i/json": "{}", "/volumes/web_db": at(old), "/volumes/new_db": at(renamed), "/volumes/create": "{}",
	})
	model := func(image, volume string) string {
		return fmt.Sprintf(`{"name": "web", "services": {"s": {"image": %q, "volumes": [{"type": "volume", "source": "db"}]}}, "volumes": {"db": {"name": %q}}}`, image, volume)
	}
	for _, step := range []struct {
		name, text  string
		runs, fixed bool
		want, makes string // an empty want is an error
	}{
		{name: "a typo, and nothing to remember", text: "typo"},
		{name: "an image that is still missing", text: model("new", "web_db"), want: old},
		{name: "a typo", text: "typo", want: old},
		{name: "a start on a typo", text: "typo", fixed: true},
		{name: "no file", want: old},
		{name: "no volume", text: `{"name": "web"}`, want: old},
		{name: "a volume that does not exist", text: model("i", "other_db"), want: old, makes: "other_db"},
		{name: "another volume while the project runs", text: model("i", "new_db"), runs: true, want: old},
		{name: "another volume", text: model("i", "new_db"), want: renamed},
		{name: "a later typo", text: "typo", want: renamed},
	} {
		must(t, os.RemoveAll(file))
		if step.text != "" {
			must(t, os.WriteFile(file, []byte(step.text), 0o600))
		}
		app := NewApp("web.compose", file, "", []string{"PATH=" + project, "DOCKER_HOST=unix://" + daemon.socket})
		volume := app.CopiedVolume("db", step.fixed) // as after a restart of the node
		volume.note, volume.runs = note, func() bool { return step.runs }
		if got, err := volume.Dir(t.Context()); got != step.want || (err != nil) != (step.want == "") {
			t.Errorf("%s: got %q, %v, want %q", step.name, got, err, step.want)
		}
		if step.want == "" {
			continue
		}
		must(t, volume.Make(t.Context()))
		made := ""
		if len(daemon.changes) > 0 {
			made = <-daemon.changes
		}
		if (made == "") != (step.makes == "") || !strings.Contains(made, step.makes) {
			t.Errorf("%s: Docker gets %q", step.name, made)
		}
	}
}

func TestTheProjectsDirectoryMayBeData(t *testing.T) {
	look := func(path string) place { return place{real: path} }
	declared := Declared{File: "/srv/web/compose.yaml", Moves: true}
	declared.Data = append(declared.Data, "/srv/web", "/srv/other")
	if got, want := declared.gaps(nil, look).Text(), "no volume or bind mount matches /srv/other in data. Correct or remove that"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
