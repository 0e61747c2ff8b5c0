package samehost

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy"
)

// Who runs the cleanup of an app? Before each start, the node writes the file cleanups/RUN.APP into its
// data directory. The cleanup is pending while this file exists, and nobody may report the node as dead
// during that time. Whoever ends the app runs the cleanup: the node, the warden, regent-exec, or the
// node's next run. Other nodes of the host never do: they may see another network, or other mounts.
//
// The work is done by one more process, regent-cleanup, which holds a lock on the file. If the node is
// killed meanwhile, regent-cleanup continues, because a second attempt might not finish before the lease
// ends. At the end regent-cleanup removes the file, or renames it to failed.APP and appends the error.

// CleanupProcess is the name of the process that runs a cleanup. The environment variable
// CleanupVariable gives it the path of the cleanup file, and CleanupGroupsVariable gives it
// CleanupOptions.GroupsFile.
const (
	CleanupProcess        = "regent-cleanup"
	CleanupVariable       = "REGENT_CLEANUP_FILE"
	CleanupGroupsVariable = "REGENT_CLEANUP_GROUPS"

	// CleanupResultMark stands between the command's output and the error, if any, on the socket of regent-cleanup.
	CleanupResultMark = "\x00"

	failedRun = "failed"
)

// CleanupFile is the path of a file whose first line is a JSON object. The object says how to clean up.
type CleanupFile string

// CleanupOrder is the part of a CleanupFile's JSON that orders the cleanups of a group of apps.
type CleanupOrder struct {
	After  []policy.App  // these apps end and clean up first
	Wait   time.Duration // how long the apps in After may need after a kill
	InNode bool          // the app is written in Go, so the node's process ends first
}

func cleanupsDir(groupsDir string) string { return filepath.Join(groupsDir, "..", "cleanups") }

// CleanupOf returns an app's cleanup file. The groups file identifies the run of the node.
func CleanupOf(groupsFile string, app policy.App) CleanupFile {
	return CleanupFile(filepath.Join(cleanupsDir(filepath.Dir(groupsFile)), filepath.Base(groupsFile)+"."+string(app)))
}

func (f CleanupFile) app() policy.App {
	return policy.App(strings.TrimPrefix(filepath.Ext(string(f)), "."))
}

// Failed returns the name that the file gets after a failure.
func (f CleanupFile) Failed() CleanupFile {
	return CleanupFile(filepath.Join(filepath.Dir(string(f)), failedRun+"."+string(f.app())))
}

// Exists reports whether the file exists. It returns true if the check fails.
func (f CleanupFile) Exists() bool {
	_, err := os.Lstat(string(f))
	return !errors.Is(err, fs.ErrNotExist)
}

// Read decodes the JSON object on the file's first line into v.
func (f CleanupFile) Read(v any) error {
	content, err := os.ReadFile(string(f))
	if err != nil {
		return err
	}
	return json.NewDecoder(bytes.NewReader(content)).Decode(v)
}

// Failure returns why the app's last cleanup has failed, or nil.
func (f CleanupFile) Failure() error {
	if !f.Failed().Exists() {
		return nil
	}
	_, why, _ := strings.Cut(readText(string(f.Failed())), "\n")
	why, lastLines, _ := strings.Cut(why, lastLinesMark)
	return CleanupError{Err: errors.New(cmp.Or(why, "the reason could not be saved")), LastLines: lastLines}
}

// CleanupError is the failure of a cleanup's command. Its text lacks the output, which may have secrets.
type CleanupError struct {
	Err       error
	LastLines string // on one line
}

func (e CleanupError) Error() string { return e.Err.Error() }
func (e CleanupError) Unwrap() error { return e.Err }

// lastLinesMark follows the reason in the file of a failed cleanup. The node may have been dead when the command ran.
const lastLinesMark = "\nlast lines: "

// Finish records the result. It syncs nothing: after a power failure the cleanup may run again.
func (f CleanupFile) Finish(failure error) error {
	if failure == nil {
		_ = os.Remove(string(f.Failed())) // exists only if this was a retry
		return os.Remove(string(f))
	}
	if file, err := os.OpenFile(string(f), os.O_WRONLY|os.O_APPEND, 0); err == nil {
		text := "\n" + failure.Error()
		if e, ok := errors.AsType[CleanupError](failure); ok && e.LastLines != "" {
			text += lastLinesMark + e.LastLines
		}
		_, _ = file.WriteString(text) // may fail on a full disk; the rename alone marks the failure
		_ = file.Close()
	}
	return os.Rename(string(f), string(f.Failed()))
}

// CleanupOptions are the options of CleanupFile.Run. Each field may be empty.
type CleanupOptions struct {
	GroupsFile string            // if set, regent-cleanup first waits for the apps in CleanupOrder.After
	Started    func()            // called when regent-cleanup has started
	Ended      func(error)       // gets the result before regent-cleanup writes it to the disk
	Output     func(line string) // gets each line that the command has printed
}

// Run runs a pending cleanup, or waits for the process that runs it already. It returns the failure.
// The options apply only if this call runs the cleanup.
func (f CleanupFile) Run(options CleanupOptions) error {
	file, err := private.Open(string(f))
	if err == nil {
		defer func() { _ = file.Close() }()
		for err = unix.EINTR; errors.Is(err, unix.EINTR); {
			err = unix.Flock(int(file.Fd()), unix.LOCK_EX)
		}
	}
	if err == nil && f.Exists() {
		err = f.runProcess(file, options)
	}
	if f.Exists() {
		err = cmp.Or(err, errors.New(CleanupProcess+" ended without a result"))
		if finishErr := f.Finish(err); finishErr != nil {
			return finishErr
		}
		return err
	}
	return f.Failure()
}

// runProcess runs regent-cleanup, which inherits the locked file as its standard input.
func (f CleanupFile) runProcess(locked *os.File, options CleanupOptions) error {
	env := []string{CleanupVariable + "=" + string(f), CleanupGroupsVariable + "=" + options.GroupsFile}
	process, _, socket, err := Reexec(CleanupProcess, os.ProcAttr{
		Dir: "/", Env: env, Files: []*os.File{locked, nil, nil}, Sys: &syscall.SysProcAttr{},
	})
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }()
	if options.Started != nil {
		options.Started()
	}
	ended := make(chan error)
	go func() {
		_, err := process.Wait()
		_ = unix.Shutdown(int(socket.Fd()), unix.SHUT_RD) // another process may have inherited the other end
		ended <- err
	}()
	report, _ := io.ReadAll(socket)
	output, failure, hasResult := strings.Cut(string(report), CleanupResultMark)
	for lines := bufio.NewScanner(strings.NewReader(output)); options.Output != nil && lines.Scan(); {
		options.Output(lines.Text())
	}
	if failure != "" {
		err = errors.New(failure)
	}
	if hasResult && options.Ended != nil {
		options.Ended(err)
	}
	return <-ended
}

// AwaitEnd waits until these apps of a run have no process and no pending cleanup, or until the limit
// has passed.
func AwaitEnd(groupsFile string, apps []policy.App, limit time.Duration) {
	if len(apps) == 0 {
		return
	}
	pending := func(app policy.App) bool { return CleanupOf(groupsFile, app).Exists() }
	holdsWithin(limit, func() bool {
		f, _ := readGroupsFile(groupsFile)
		return !slices.ContainsFunc(apps, pending) && f.gone(apps...)
	})
}

func (f groupsFile) gone(apps ...policy.App) bool { return len(f.living(apps...)) == 0 }

func (f groupsFile) living(apps ...policy.App) []Group {
	return living(slices.DeleteFunc(f.apps(), func(g Group) bool { return !slices.Contains(apps, g.App) }))
}

func holdsWithin(limit time.Duration, condition func() bool) bool {
	for deadline := Boottime() + limit; !condition(); time.Sleep(5 * time.Millisecond) {
		if Boottime() > deadline {
			return false
		}
	}
	return true
}

// pendingCleanups returns the pending cleanup files, keyed by the groups file of their run.
func pendingCleanups(groupsDir string) (map[string][]CleanupFile, error) {
	entries, err := os.ReadDir(cleanupsDir(groupsDir))
	pending := map[string][]CleanupFile{}
	for _, e := range entries {
		run, name, _ := strings.Cut(e.Name(), ".")
		if app, err := policy.ParseApp(name); err == nil && run != failedRun { // skips files that are half written
			path := filepath.Join(groupsDir, run)
			pending[path] = append(pending[path], CleanupOf(path, app))
		}
	}
	return pending, err
}

// cleanedUp reports whether a run certainly has no pending cleanup.
func cleanedUp(groupsFile string) bool {
	pending, err := pendingCleanups(filepath.Dir(groupsFile))
	return err == nil && len(pending[groupsFile]) == 0
}

// CleanUpAfterNode runs the cleanups while a node and its apps are being killed. Each cleanup begins when
// its own app is gone, so a process that survives SIGKILL holds up no other app. The limit applies to
// each wait for processes. The result is true if no cleanup is left pending.
func CleanUpAfterNode(groupsFile string, limit time.Duration, log *slog.Logger) bool {
	f, err := readGroupsFile(groupsFile)
	nodeGone := func() bool { return !mayBeAlive(f.pid, f.start) }
	// Wait for the node to end. A thread that is stuck on a hung disk can keep the process alive. In
	// that case a pending SIGKILL is enough, because the node can't start any more apps.
	if err != nil || !holdsWithin(nodeGrace, nodeGone) && !holdsWithin(limit, func() bool { return nodeGone() || procinfo.KillPending(f.pid) }) {
		return false
	}
	f, err = readGroupsFile(groupsFile) // it is complete only now
	if err != nil {
		return false
	}
	pending, _ := pendingCleanups(filepath.Dir(groupsFile))
	runCleanups(groupsFile, pending[groupsFile], log, func(app policy.App, inNode bool) bool {
		return holdsWithin(limit, func() bool { return f.gone(app) && (!inNode || nodeGone()) })
	})
	return cleanedUp(groupsFile)
}

// nodeGrace is the time in which a killed node normally ends.
const nodeGrace = 100 * time.Millisecond

// CleanUpWithoutWarden runs a dead node's cleanups if the warden is dead or stopped too. An idle exec
// helper (regent-exec) calls it. The helper leaves the work to a running warden, because that warden is
// about to kill the helper.
func CleanUpWithoutWarden(groupsFile string, limit time.Duration) {
	f, _ := readGroupsFile(groupsFile)
	if f.hasCleanups && holdsWithin(limit, func() bool {
		warden, alive := f.warden()
		return !alive || warden.State == 'T'
	}) {
		CleanUpAfterNode(groupsFile, limit, slog.New(slog.DiscardHandler))
	}
}

// CleanUpEarlierRuns runs all pending cleanups of a node that boots. Call it after KillEarlierRuns.
// If an app has survived that, its cleanup waits in the background, because the cluster may need this node.
func CleanUpEarlierRuns(groupsDir string, log *slog.Logger) {
	pending, _ := pendingCleanups(groupsDir) // the directory is missing if no app ever had a cleanup
	for path, files := range pending {
		f, ended := readEarlierRun(path)
		if !ended {
			continue
		}
		var now, later []CleanupFile
		for _, file := range files {
			if f.gone(file.app()) {
				now = append(now, file)
			} else {
				later = append(later, file)
			}
		}
		awaitApp := func(app policy.App, _ bool) bool {
			for !f.gone(app) {
				time.Sleep(200 * time.Millisecond)
			}
			return true
		}
		go runCleanups(path, later, log, awaitApp)
		runCleanups(path, now, log, awaitApp)
	}
}

// FinishEarlierCleanup completes an app's cleanup that CleanUpEarlierRuns has left in the background. It
// fails if the old instance is still alive. Then the app must not start on this node.
// The cleanup file, if there is one, is decoded into job.
func FinishEarlierCleanup(groupsFile string, app policy.App, job any) error {
	pending, _ := pendingCleanups(filepath.Dir(groupsFile))
	delete(pending, groupsFile)
	for path, files := range pending {
		file := CleanupOf(path, app)
		if f, ended := readEarlierRun(path); ended && slices.Contains(files, file) {
			_ = file.Read(job)
			if left := f.living(app); len(left) > 0 {
				return fmt.Errorf("process %d is left from before the restart of this node, and survives SIGKILL", left[0].Survivor())
			}
			_ = file.Run(CleanupOptions{}) // CleanupFile.Failure has the result
		}
	}
	return nil
}

// readEarlierRun reads a groups file, and reports whether its node has ended. That is not certain,
// because the data directory may be a copy of a running node's.
func readEarlierRun(path string) (_ groupsFile, ended bool) {
	f, err := readGroupsFile(path)
	if err != nil || writtenBeforeBoot(path) {
		return groupsFile{}, true
	}
	return f, !mayBeAlive(f.pid, f.start)
}

// awaitsCleanup reports whether a pending cleanup still needs this groups file.
func awaitsCleanup(groupsFile string) bool {
	pending, _ := pendingCleanups(filepath.Dir(groupsFile))
	return len(pending[groupsFile]) > 0
}

func runCleanups(groupsFile string, files []CleanupFile, log *slog.Logger, awaitApp func(app policy.App, inNode bool) bool) {
	async.Each(files, func(_ int, f CleanupFile) {
		var order CleanupOrder
		_ = f.Read(&order) // Run reports a damaged file
		AwaitEnd(groupsFile, order.After, order.Wait)
		if !awaitApp(f.app(), order.InNode) {
			return
		}
		var lines []string // one entry in the log is enough
		err := f.Run(CleanupOptions{Output: func(line string) { lines = append(lines, line) }})
		if err != nil {
			log.Error("the cleanup has failed", "app", string(f.app()), "err", err, "output", strings.Join(lines, "\n"))
		} else {
			log.Info("the cleanup is done", "app", string(f.app()), "output", strings.Join(lines, "\n"))
		}
	})
}

// EnableCleanups notes in the groups file that apps have cleanups. Call it before the first Add.
// A Prover then does not report the node as dead while a cleanup is pending.
func (g *Groups) EnableCleanups() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.header += cleanupsLine
	return errors.Join(os.MkdirAll(cleanupsDir(filepath.Dir(g.path)), 0o700), g.appendLocked(cleanupsLine))
}
