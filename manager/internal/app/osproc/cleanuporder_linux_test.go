package osproc

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/wait"
)

func TestRunningAppGetsTheOrderOfAReload(t *testing.T) {
	groups := filepath.Join(t.TempDir(), "groups", "node")
	cleanup := func(after ...policy.App) *Cleanup {
		c := &Cleanup{App: "db", Command: Command{App: config.App{Command: []string{"true"}}}, GroupsFile: groups}
		c.Order.After, c.Save = after, func(path string, data []byte) error { return os.WriteFile(path, data, 0o600) }
		return c
	}
	first := cleanup()
	i := run.Launch(time.Second, func(i *run.Instance) (run.Result, error) { <-i.Ending().Done(); return run.Result{}, nil })
	defer i.Stop()
	if _, err := first.Arrange(i, run.Start{App: "db"}); err != nil {
		t.Fatal(err)
	}
	cleanup("dump").Replace(first)
	wait.For(t, "the cleanup waits for the job, whoever runs it", func() bool {
		var job cleanupJob
		return first.file().Read(&job) == nil && slices.Equal(job.After, []policy.App{"dump"}) && slices.Equal(first.order().After, job.After)
	})
}
