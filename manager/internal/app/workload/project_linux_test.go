package workload

import (
	"os"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
)

func TestOnlyAnEmptyCopiedDirectoryAwaitsTheProject(t *testing.T) {
	empty, used := t.TempDir(), t.TempDir()
	if err := os.WriteFile(used+"/compose.yaml", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, file, data string
		every            time.Duration
		want             bool
	}{
		{"an empty directory", empty + "/compose.yaml", empty, time.Minute, true},
		{"a missing directory", empty + "/web/compose.yaml", empty + "/web", time.Minute, true},
		{"no copies", empty + "/compose.yaml", empty, 0, false},
		{"other data", empty + "/compose.yaml", empty + "/uploads", time.Minute, false},
		{"a mistyped name", used + "/compose.yml", used, time.Minute, false},
		{"the project", used + "/compose.yaml", used, time.Minute, false},
	} {
		app := config.App{Compose: tt.file, Data: []config.Storage{"db", config.Storage(tt.data)}, CopyEvery: tt.every}
		if got := (Workload{def: Definition{App: app}}).AwaitsProject(); got != tt.want {
			t.Errorf("%s: got %t", tt.name, got)
		}
	}
}
