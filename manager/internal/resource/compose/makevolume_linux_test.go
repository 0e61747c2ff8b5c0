package compose

import (
	"os"
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestOnlyAMissingVolumeOfTheProjectIsMade(t *testing.T) {
	const (
		model = `{"name": "web", "services": {"s": {"image": "i", "volumes": [{"type": "volume", "source": "db"}, {"type": "volume", "source": "new"},
			{"type": "volume", "source": "ext"}, {"type": "volume", "source": "far"}, {"type": "volume", "target": "/d"}]}},
			"volumes": {"db": {"name": "web_db"}, "ext": {"name": "ext", "external": true}, "far": {"name": "web_far", "driver": "rclone"},
			"new": {"name": "web_new", "labels": {"backup": "daily"}, "driver_opts": {"size": "1g"}}}}`
		docker = "#!/bin/sh\nif [ $2 = version ]; then echo 2.40.1; else /bin/cat compose.yaml; fi\n"
		want   = `POST /volumes/create {"Name":"web_new","Driver":"","DriverOpts":{"size":"1g"},"Labels":{"backup":"daily",` +
			`"com.docker.compose.project":"web","com.docker.compose.version":"2.40.1","com.docker.compose.volume":"new"}}`
	)
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/compose.yaml", []byte(model), 0o600), os.WriteFile(dir+"/docker", []byte(docker), 0o700))
	daemon := newFakeDaemon(t, map[string]string{"/info": "{}", "/images/i/json": "{}", "/volumes/web_db": "{}", "/volumes/create": "{}"})
	app := NewApp("web.compose", dir+"/compose.yaml", "", []string{"PATH=" + dir, "DOCKER_HOST=unix://" + daemon.socket})

	for name, refusal := range map[config.Storage]string{"db": "", "web_new": "", "ext": "docker volume create ext", "far": "driver", "s:/d": "anonymous"} {
		says(t, string(name), app.MakeVolume(t.Context(), name), refusal)
	}
	if len(daemon.changes) != 1 {
		t.Fatalf("Docker gets %d changes", len(daemon.changes))
	}
	if got := <-daemon.changes; got != want {
		t.Errorf("Docker gets %s", got)
	}
}
