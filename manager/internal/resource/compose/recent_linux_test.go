package compose

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

func TestOnlyARoutineLookUsesAnOldReading(t *testing.T) {
	dir := t.TempDir()
	bubble.Test(t, func(t *testing.T) {
		write := func(file, text string) { must(t, os.WriteFile(dir+"/"+file, []byte(text), 0o700)) }
		write("docker", "#!/bin/sh\nexec /bin/cat included\n")
		write("compose.yaml", "")
		app := NewApp("web.compose", dir+"/compose.yaml", "", []string{"PATH=" + dir})
		reads := func(what string, p App, want string) {
			t.Helper()
			if m, err := p.spec.load(t.Context(), Daemon{}); m.Name != want {
				t.Errorf("%s: got %q and %v, want %q", what, m.Name, err, want)
			}
		}
		write("included", "name: first")
		reads("the first look", app.Routine(), "first")
		write("included", "name: second")
		reads("a routine look", app.Routine(), "first")
		reads("a command", app, "second")
		reads("a routine look after a command", app.Routine(), "second")
		for _, file := range []string{"compose.yaml", "compose.override.yaml", ".env"} {
			write("included", "name: after"+file)
			write(file, "# changed")
			reads("a change of "+file, app.Routine(), "after"+file)
		}
		must(t, os.Remove(dir+"/included"))
		time.Sleep(recentMax)
		reads("a later look", app.Routine(), "")
		write("included", "name: repaired")
		reads("a look after an error", app.Routine(), "repaired")
	})
}

func TestRoutineLooksShareOneRun(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var r recent[int32]
		var runs atomic.Int32
		slow := func() (int32, error) {
			time.Sleep(time.Second)
			return runs.Add(1), nil
		}
		var looks sync.WaitGroup
		for range 3 {
			looks.Go(func() { _, _ = r.get(t.Context(), "q", true, slow) })
		}
		synctest.Wait()
		_, err := r.get(t.Context(), "q", false, func() (int32, error) { return 0, errors.New("broken") })
		says(t, "a command during the run", err, "broken")
		looks.Wait()
		if got, _ := r.get(t.Context(), "q", true, slow); got != 2 {
			t.Errorf("got the answer of run %d, want one run before the command and one after it", got)
		}
	})
}
