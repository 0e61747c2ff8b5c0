package rig

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
)

// loneScript is the usual app of a test: "command: [lone]" on any [Host]. It sleeps, or executes its arguments. All its
// processes hold a lock with the app's name, so the kernel tells the next copy whether an earlier one is left.
// Local apps run on several nodes on purpose, and can't use it. Without the program flock, it only sleeps.
const loneScript = `#!/bin/sh
` + TakeLock + `
take_lock "${0%/*}/$REGENT_CLUSTER.$REGENT_APP.lock" || echo "$REGENT_APP, epoch $REGENT_EPOCH on $REGENT_NODE" >>"${0%/*}/overlaps"
[ $# -gt 0 ] || set -- sleep 1000
exec "$@"
`

// TakeLock defines the shell function take_lock. It opens a file as descriptor 9, and fails if a running process has locked it.
// A frozen copy keeps its lock, so each holder notes its cgroup, and its successor moves the file aside for [WatchThaws].
// A frozen copy that was killed no longer counts as frozen, and gets time to go.
const TakeLock = `take_lock() {
	exec 9>>"$1"
	flock -n 9 2>/dev/null || [ $? != 1 ] || {
		holder=$(sed -n 's/^0:://p' "$1" | tail -n 1)
		if [ -d /sys/fs/cgroup/unified ]; then holder=/unified$holder; fi
		if grep -qsx 'frozen 1' "/sys/fs/cgroup$holder/cgroup.events"; then
			echo "/sys/fs/cgroup$holder" >&9
			mv "$1" "$1.$$.aside"
			exec 9>>"$1"
		elif grep -qsx 1 "/sys/fs/cgroup$holder/cgroup.freeze"; then
			flock -w 10 9
		fi
		flock -n 9 || return
	}
	while read -r line; do echo "$line"; done </proc/self/cgroup >&9
}`

var loneDirs sync.Map // by test, because all its hosts share the locks

// loneDir returns the directory with the program lone. The end of the test fails for good if two copies have run at once.
func loneDir(t testing.TB) string {
	t.Helper()
	if dir, ok := loneDirs.Load(t); ok {
		return dir.(string)
	}
	dir, err := os.MkdirTemp("", "regent-lone-") // other users can't enter the test's own directories
	Check(t, err)
	loneDirs.Store(t, dir)
	t.Cleanup(func() {
		loneDirs.Delete(t)
		NoOverlaps(t, filepath.Join(dir, "overlaps"))
		_ = os.RemoveAll(dir)
	})
	WatchThaws(t, dir)
	syscall.ForkLock.RLock() // a child that inherits the open file would make it "busy" for exec
	defer syscall.ForkLock.RUnlock()
	script, overlaps := filepath.Join(dir, "lone"), filepath.Join(dir, "overlaps")
	Check(t, os.WriteFile(script, []byte(loneScript), 0o700), os.WriteFile(overlaps, nil, 0o600),
		os.Chmod(script, 0o755), os.Chmod(overlaps, 0o666), os.Chmod(dir, 0o777))
	return dir
}

// NoOverlaps fails the test for good if a file has a line. Each line is from a copy that found its lock taken.
func NoOverlaps(t testing.TB, path string) {
	t.Helper()
	if text, _ := os.ReadFile(path); len(text) > 0 {
		promise.Broken(t, "another copy was still running at these starts: %s", strings.ReplaceAll(strings.TrimSpace(string(text)), "\n", "; "))
	}
}

// WatchThaws fails the test for good if a frozen copy runs again after a successor has moved its lock in dir aside.
func WatchThaws(t testing.TB, dir string) {
	const enough = 3 // looks in a row, because one look reads several files at different moments
	over, looks := make(chan struct{}), map[string]int{}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			select {
			case <-over:
				return
			case <-time.After(200 * time.Millisecond):
			}
			files, _ := filepath.Glob(filepath.Join(dir, "*.aside"))
			for _, file := range files {
				if looks[file]++; looks[file] <= enough && !holderRuns(file) {
					looks[file] = 0
				}
			}
		}
	})
	t.Cleanup(func() {
		close(over)
		watcher.Wait()
		for file, n := range looks {
			if n >= enough {
				promise.Broken(t, "a frozen copy ran again after its successor had started: %s", filepath.Base(file))
			}
		}
	})
}

// holderRuns reports whether the holder of a moved lock has thawed, and lives. The file's last line is its cgroup.
// A killed process may need long to go, but it does not sleep meanwhile, as the apps of tests do.
func holderRuns(file string) bool {
	read := func(path ...string) string {
		text, _ := os.ReadFile(filepath.Join(path...))
		return strings.TrimSpace(string(text))
	}
	lock, err := os.Open(file)
	if err != nil {
		return false
	}
	defer lock.Close()
	if syscall.Flock(int(lock.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) == nil {
		return false
	}
	text := read(file)
	cgroup := text[strings.LastIndex(text, "\n")+1:]
	sleeps := func(pid string) bool { return strings.Contains(read("/proc", pid, "status"), "State:\tS") }
	return read(cgroup, "cgroup.freeze") == "0" && strings.Contains(read(cgroup, "cgroup.events"), "frozen 0") &&
		slices.ContainsFunc(strings.Fields(read(cgroup, "cgroup.procs")), sleeps)
}
