package apps

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

func TestBrokenCommandsAreFoundAtBoot(t *testing.T) {
	dir, full := t.TempDir(), t.TempDir()
	script := filepath.Join(dir, "script")
	if os.WriteFile(script, []byte("#!/no/python\n"), 0o700) != nil || os.Symlink("/dev/full", filepath.Join(full, "room")) != nil {
		t.Fatal("can't prepare the files")
	}
	for _, tt := range []struct{ program, user, data, want string }{
		{"sh", "", dir, ""},
		{"/no/program", "", dir, "/no/program"},
		{script, "", dir, "/no/python"},
		{"sh", "no-such-user", dir, "no-such-user"},
		{"sh", "", full, "no space left"},
	} {
		// An app that is local in the file may be distributed in the running cluster.
		a := &Runners{Host: workload.Host{Guard: &guard.Guard{}}, Dirs: &Dirs{data: tt.data}, defs: Definitions{Config: &config.Config{Apps: []config.App{{Local: true, Command: []string{tt.program}, User: tt.user}}}}}
		apps := make([]machine.AppConfig, 1)
		a.markBroken(apps)
		if got := apps[0].Broken; !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}
