package mount

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

const (
	tick       = 50 * time.Millisecond // how often the node looks at its deadline; less than policy.Lease.Late
	retryMax   = busyMax + 2*time.Second
	unmountMin = 30 * time.Second // a planned unmount may take this long, or the app's stop timeout
)

// child is a helper, as its parent sees it.
type child struct {
	process                  *os.Process
	socket                   *os.File
	mounted                  chan string // the error, or ""
	broken, filled           chan string
	expired, silenced, ended chan struct{}
}

// startHelper passes the locked file of a record to a new helper.
func startHelper(locked *os.File, log *slog.Logger) (*child, error) {
	attr := os.ProcAttr{Dir: "/", Env: []string{"PATH=" + os.Getenv("PATH")}, Files: []*os.File{locked, nil, os.Stderr}, Sys: &syscall.SysProcAttr{}}
	p, _, socket, err := samehost.Reexec(processName, attr)
	if err != nil {
		return nil, err
	}
	c := &child{p, socket, make(chan string, 1), make(chan string, 1), make(chan string, 1), make(chan struct{}), make(chan struct{}), make(chan struct{})}
	go func() {
		markSilenced := sync.OnceFunc(func() { close(c.silenced) })
		var r report
		for reports := json.NewDecoder(socket); reports.Decode(&r) == nil; {
			switch r.Event {
			case noted:
				log.Warn("a disk must be unmounted", "action", r.Text)
			case mounted:
				c.mounted <- r.Text
			case broken:
				async.Offer(c.broken, r.Text)
			case filled:
				select {
				case <-c.filled: // only the latest text counts
				default:
				}
				c.filled <- r.Text
			case expired:
				close(c.expired)
			case silenced:
				markSilenced()
			}
		}
		_ = socket.Close()
		_, _ = p.Wait()
		close(c.ended)
	}()
	return c, nil
}

// send revokes the lease if the helper takes no orders.
func (c *child) send(o order) {
	_ = c.socket.SetWriteDeadline(time.Now().Add(answerMax))
	if json.NewEncoder(c.socket).Encode(o) != nil {
		c.revoke()
	}
}

// revoke tells the helper that the lease is lost.
func (c *child) revoke() {
	_ = c.process.Signal(unix.SIGCONT)
	if raw, err := c.socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_WR) })
	}
}

func (d Disks) record() record { return record{GroupsFile: d.GroupsFile, App: d.App.Name} }

// Leftover returns why the app still has a disk here. No instance may run.
func (d Disks) Leftover() error { return leftover(d.record().path()) }

// Retry removes what an earlier instance has left.
func (d Disks) Retry() error { return d.retry(context.Background()) }

func (d Disks) retry(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, retryMax)
	defer cancel()
	r := d.record()
	if earlier, _ := readRecord(r.path()); earlier.GroupsFile != "" {
		r = earlier
	}
	return finish(ctx, r, d.Log)
}

// Take mounts the disks. The caller must call release, if there is one, also after an error.
func (d Disks) Take(i *run.Instance, s run.Start) (release func() error, _ error) {
	if s.Session == "" {
		return nil, errors.New("an app with mount must be distributed. Give it the key nodes")
	}
	if err := d.retry(i.Ending()); err != nil {
		return nil, err // the disk is from an earlier claim, so other nodes may have it
	}
	c, err := d.start()
	if err != nil {
		return nil, fmt.Errorf("mount: %w", err)
	}
	unmount := make(chan struct{}, 1)
	supervised := async.Go(func() { d.supervise(i, c, unmount) })
	release = func() error {
		if async.Closed(c.ended) {
			<-supervised
			return d.Retry()
		}
		async.Offer(unmount, struct{}{})
		i.MarkDetached()
		return d.awaitUnmount(c)
	}
	return release, d.awaitMount(i.Ending(), c)
}

// awaitMount has no limit of its own: the replay of a journal and mmp take long, and nothing can cancel a mount.
func (d Disks) awaitMount(ctx context.Context, c *child) error {
	var failure string
	done := async.Go(func() {
		select {
		case failure = <-c.mounted:
		case <-ctx.Done():
		}
	})
	if !async.ReceiveWithin(context.Background(), done, answerMax+time.Second) {
		d.Remark(trouble.Trouble{Kind: trouble.Mounting, Text: "the mount of its disk is slow or hangs", Advice: "Check the connection to the disk, and run: dmesg"})
		<-done
		d.Remark(trouble.Trouble{Kind: trouble.Mounting})
	}
	if failure != "" {
		return errors.New(failure)
	}
	return context.Cause(ctx)
}

func (d Disks) start() (c *child, _ error) {
	_ = os.Mkdir(recordsDir, 0o700)
	f, err := os.OpenFile(d.record().path(), os.O_CREATE|os.O_EXCL|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		err = recordFile{f}.write(d.record())
	}
	if err == nil {
		c, err = startHelper(f, d.Log)
	}
	if err != nil {
		_ = os.Remove(f.Name())
	}
	return c, err
}

// supervise passes the deadline on until the helper ends. An app must not outlive its helper.
func (d Disks) supervise(i *run.Instance, c *child, unmount <-chan struct{}) {
	defer d.Remark(trouble.Trouble{Kind: trouble.DiskFull})
	var sent time.Duration
	next, ending, ticks := order{Mounts: d.App.Mounts}, i.Ending().Done(), time.Tick(tick)
	for expired := c.expired; ; {
		if next.Deadline = d.Deadline() + tick; errors.Is(i.Killed(), run.ErrFenced) {
			c.revoke()
		} else if next.Deadline != sent || next.Unmount {
			c.send(next)
			sent, next = next.Deadline, order{}
		}
		select {
		case <-ticks:
		case <-ending:
			ending = nil
		case <-unmount:
			next.Unmount = true
		case why := <-c.broken:
			i.KillSlowStart(errors.New(why)) // the lease still holds, so the other disks are saved
		case text := <-c.filled:
			d.Remark(trouble.Trouble{Kind: trouble.DiskFull, Text: text, Advice: "Delete files, or grow the disk"})
		case <-expired:
			expired = nil
			i.Kill(errors.New("the lease of its disks has ended"))
		case <-c.ended:
			if !async.Closed(i.Gone()) {
				i.Kill(errors.New(processName + " has ended"))
				_ = d.Retry() // a process that survives SIGKILL would delay the release, which reports the result
			}
			return
		}
	}
}

func (d Disks) awaitUnmount(c *child) error {
	silenced := c.silenced
	if slices.ContainsFunc(d.App.Mounts, func(m config.Mount) bool { return m.Timeout > 0 }) { // the lease has time for the unmount
		silenced = nil
	}
	select {
	case <-silenced: // the node must confirm a kill in time, so a slow unmount goes on in the background
		async.ReceiveWithin(context.Background(), c.ended, tick)
		return nil
	case <-time.After(max(d.App.Stop.Timeout, unmountMin)):
		return errHangs
	case <-c.ended:
		if r, _ := readRecord(d.record().path()); r.Failure != "" {
			return fault.Unmount.Mark(errors.New(r.Failure))
		}
		return d.Retry() // the helper may have been killed
	}
}
