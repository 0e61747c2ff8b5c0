package osproc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// Cleanup implements run.Cleanup with a command. samehost/cleanup_linux.go says who runs the command.
type Cleanup struct {
	App        policy.App
	Command    Command // empty: the app has no cleanup any longer, and Retry only forgets the failure
	Unit       string  // a oneshot unit to stop before Command, which may then be empty
	Lenient    bool    // after a failed start of Unit, a failed stop does not count
	Timeout    time.Duration
	Order      samehost.CleanupOrder
	GroupsFile string
	Output     func(line string) // gets what the command has printed
	Excerpts   Excerpts
	Save       func(path string, data []byte) error // replaces a file, and syncs it

	replaces *Cleanup                              // the app's first Cleanup, whose remaining fields are used; nil: this is the first
	saving   sync.Mutex                            // an abandoned write must end before the next one begins
	earlier  cleanupJob                            // the last job; a retry needs its Start, and its file may be gone
	pending  bool                                  // an instance has a file, and its cleanup has not begun; saving guards it
	newOrder atomic.Pointer[samehost.CleanupOrder] // of the latest Cleanup
}

// cleanupJob is the content of a cleanup file. It has everything needed to run the cleanup, because the
// node may restart with another configuration. Keep the format stable: later versions of regent read it
// too.
type cleanupJob struct {
	samehost.CleanupOrder

	Start     run.Start
	Timeout   time.Duration
	Path, Dir string
	Args      []string
	Env       []byte // joined by separator; a JSON string would lose bytes that are not UTF-8
	IDs       []int
	Unit      string
	Lenient   bool
}

const separator = "\x00"

// CanCleanUp returns an error if this program can't run cleanups.
func CanCleanUp() error {
	if !mainCalled.Load() {
		return errors.New("cleanup needs a program that calls manager.Main first")
	}
	return nil
}

// Replace makes c the successor of the app's earlier Cleanup, which an instance may still use. Call it before any other method.
// That instance gets the new order, because a job may have joined the app.
func (c *Cleanup) Replace(earlier *Cleanup) {
	c.replaces = earlier.first()
	old := c.order()
	if c.first().newOrder.Store(new(c.Order)); !slices.Equal(old.After, c.Order.After) || old.Wait != c.Order.Wait {
		go c.saveOrder() // the disk may hang
	}
}

func (c *Cleanup) order() samehost.CleanupOrder {
	return *cmp.Or(c.first().newOrder.Load(), &c.first().Order)
}

// saveOrder writes the present order into the file of an instance, for whoever cleans up after the node's death.
func (c *Cleanup) saveOrder() {
	c.first().saving.Lock()
	defer c.first().saving.Unlock()
	var job cleanupJob
	if !c.first().pending || c.file().Read(&job) != nil {
		return
	}
	job.CleanupOrder = c.order()
	data, err := json.Marshal(job)
	if err == nil {
		err = c.Save(string(c.file()), data)
	}
	if err != nil && c.Output != nil { // the old file still cleans up
		c.Output("regent: warning: can't save the new order of the cleanups: " + err.Error())
	}
}

func (c *Cleanup) first() *Cleanup { return cmp.Or(c.replaces, c) }

func (c *Cleanup) file() samehost.CleanupFile { return samehost.CleanupOf(c.GroupsFile, c.App) }

// Failure returns why the app's last cleanup on this node has failed or can't run yet, or nil.
func (c *Cleanup) Failure() error {
	if err := samehost.FinishEarlierCleanup(c.GroupsFile, c.App, &c.first().earlier); err != nil {
		return c.keepOutput(err)
	}
	return c.keepOutput(c.file().Failure())
}

// keepOutput makes an excerpt of a cleanup's result, and returns that result.
func (c *Cleanup) keepOutput(result error) error {
	failure, _ := errors.AsType[samehost.CleanupError](result) // other results have no output
	c.Excerpts.keep(policy.ExcerptCleanup, failure.LastLines)
	return result
}

func (c *Cleanup) save(s run.Start) error {
	id, err := c.Command.user().lookup()
	if err != nil {
		return err
	}
	call, err := c.Command.resolve(s, NATS{}, id)
	if err != nil && (c.Unit == "" || !errors.Is(err, ErrNoCommand)) {
		return err
	}
	dir, err := filepath.Abs(call.Dir)
	if err != nil {
		return err
	}
	job, err := json.Marshal(cleanupJob{c.order(), s, c.Timeout, call.Path, dir, call.Args, []byte(strings.Join(call.Env, separator)), call.IDs, c.Unit, c.Lenient})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(string(c.file())), 0o700); err != nil {
		return err
	}
	return c.Save(string(c.file()), job)
}

// Arrange implements run.Cleanup. It gives up if the disk hangs.
func (c *Cleanup) Arrange(i *run.Instance, s run.Start) (func() error, error) {
	if len(c.Command.Command) == 0 && c.Unit == "" {
		return nil, nil
	}
	ctx, cancel := context.WithCancel(i.Ending())
	defer cancel()
	var saveErr error
	write := func() error {
		c.first().saving.Lock()                           // held until the file is kept or removed
		if saveErr = context.Cause(ctx); saveErr == nil { // otherwise the file may belong to a later instance
			saveErr = c.save(s)
		}
		return saveErr
	}
	undo := func() {
		defer c.first().saving.Unlock()
		if saveErr == nil {
			_ = os.Remove(string(c.file()))
		}
	}
	if err := samehost.AwaitDiskOrUndo(ctx, filesMax, write, undo); err != nil {
		return nil, fmt.Errorf("cleanup: %w", err)
	}
	c.first().pending = true
	c.first().saving.Unlock()
	return func() error { return c.runAfter(i, s) }, nil
}

func (c *Cleanup) runAfter(i *run.Instance, s run.Start) error {
	options, limit := samehost.CleanupOptions{Started: i.MarkDetached, Output: c.Output}, c.Timeout+2*filesMax
	// The apps of a group stop in order, but are killed all at once. Then regent-cleanup waits for its
	// turn itself, so that a hang of this process can't delay the next cleanup.
	if order := c.order(); errors.Is(i.Killed(), run.ErrFenced) && len(order.After) > 0 {
		options.GroupsFile = c.GroupsFile
		limit += order.Wait
	}
	result := make(chan error, 2)
	options.Ended = func(err error) { time.AfterFunc(spool.Patience, func() { result <- err }) } // the disk may hang
	go func() { result <- samehost.AwaitDisk(limit, func() error { return c.run(s, options) }) }()
	return <-result
}

func (c *Cleanup) run(s run.Start, options samehost.CleanupOptions) error {
	c.first().saving.Lock() // no instance may start while an abandoned cleanup can still run
	defer c.first().saving.Unlock()
	c.first().earlier.Start, c.first().pending = s, false
	if !c.file().Exists() { // somebody has emptied the data directory
		if err := c.save(s); err != nil {
			return err
		}
	}
	return c.keepOutput(c.file().Run(options))
}

// Retry implements run.Cleanup. It uses the current configuration, because the operator may have fixed
// the command there.
func (c *Cleanup) Retry() error {
	c.first().saving.Lock() // an abandoned cleanup may still use the file
	defer c.first().saving.Unlock()
	if err := samehost.FinishEarlierCleanup(c.GroupsFile, c.App, &c.first().earlier); err != nil {
		return err
	}
	failed := c.file().Failed()
	if len(c.Command.Command) == 0 && c.Unit == "" {
		return os.RemoveAll(string(failed))
	}
	job := cleanupJob{Start: c.first().earlier.Start}
	job.Start.App = c.App
	if err := failed.Read(&job); errors.Is(err, fs.ErrNotExist) { // a read-only disk has prevented the rename
		_ = c.file().Read(&job)
	}
	if err := c.save(job.Start); err != nil {
		return err
	}
	return c.keepOutput(c.file().Run(samehost.CleanupOptions{Output: c.Output}))
}

// cleanupMain is the main function of the process regent-cleanup.
func cleanupMain() {
	signal.Notify(make(chan os.Signal, 1)) // not signal.Ignore, because the command would inherit ignored signals
	closeFilesOnExec()
	file := samehost.CleanupFile(os.Getenv(samehost.CleanupVariable))
	var job cleanupJob
	err := file.Read(&job)
	if err != nil {
		err = fmt.Errorf("its file is damaged: %w", err)
	} else {
		timer, _ := leaseclock.NewKill()
		// The timer frees the lock if this process hangs.
		if groupsFile := os.Getenv(samehost.CleanupGroupsVariable); groupsFile != "" {
			_ = timer.Arm(samehost.Boottime() + job.Wait + filesMax)
			samehost.AwaitEnd(groupsFile, job.After, job.Wait)
		}
		_ = timer.Arm(samehost.Boottime() + job.Timeout + filesMax)
		samehost.AdoptOrphans()
		err = job.run()
	}
	result := samehost.CleanupResultMark
	if err != nil {
		result += err.Error()
	}
	_ = unix.Send(samehost.SocketFD, []byte(result), unix.MSG_DONTWAIT)
	_ = unix.Shutdown(samehost.SocketFD, unix.SHUT_WR)
	_ = file.Finish(err) // the parent notices if the file is still there
	syscall.Exit(0)      // with the race detector, os.Exit pauses for a second
}

const cleanupOutputMax = 64 << 10 // bytes of a cleanup's output that are read

func (j *cleanupJob) run() error {
	timedOut := fmt.Errorf("timed out after %v (cleanup.timeout)", j.Timeout)
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	deadline := samehost.Boottime() + j.Timeout // the timeout is a part of the lease
	defer leaseclock.At(deadline, func() { cancel(timedOut) })()
	result := make(chan error, 1)
	go func() {
		defer cancel(nil)
		var unitErr error
		if j.Unit != "" {
			if unitErr = unit.CleanUp(ctx, j.Unit, j.Lenient); j.Path == "" {
				result <- unitErr
				return
			}
		}
		call := execCall{Path: j.Path, Dir: j.Dir, Args: j.Args, Env: strings.Split(string(j.Env), separator), IDs: j.IDs}
		f, err := call.once(ctx, cleanupOutputMax)
		if err == nil && f.Status != 0 {
			err = cmp.Or(context.Cause(ctx), fmt.Errorf("ended with status %d", f.Status))
		}
		output := strings.ReplaceAll(f.Output[:min(len(f.Output), lineMax)], samehost.CleanupResultMark, "")
		_ = unix.Send(samehost.SocketFD, []byte(output), unix.MSG_DONTWAIT) // the parent may be dead
		if err != nil {
			end := tail{end: []byte(f.Output)}
			err = samehost.CleanupError{Err: err, LastLines: strings.Join(end.lines(lastLinesBytes), " | ")}
		}
		result <- cmp.Or(unitErr, err)
	}()
	<-ctx.Done()
	for ; ; time.Sleep(100 * time.Microsecond) {
		samehost.KillTrees(samehost.Children(os.Getpid()))
		if len(result) > 0 && samehost.ReapChildren(0, nil) { // once() must reap the command itself
			return <-result
		}
		if samehost.Boottime()-deadline > 2*drainGrace { // a process survives SIGKILL
			return timedOut
		}
	}
}
