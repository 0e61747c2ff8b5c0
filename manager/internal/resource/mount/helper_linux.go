package mount

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
)

const (
	processName = "regent-mount"

	termGrace  = time.Second     // how long another user of the disk may take to end in a planned stop
	busyMax    = 5 * time.Second // how long a disk may stay busy
	flushAhead = time.Second     // this long before the deadline, the helper shortens the work of a shutdown
)

// order is a message from the node to the helper. The end of the socket means that the lease is lost.
type order struct {
	Mounts   []config.Mount // only in the first order
	Deadline time.Duration
	Unmount  bool
}

// report is a message from the helper to the node.
type report struct {
	Event event
	Text  string
}

type event int

const (
	noted    event = iota // Text is for the log
	mounted               // Text is the error, if there is one
	broken                // Text says why the app can't use a disk any more
	expired               // the helper has given up the lease
	silenced              // all file systems are shut down
	filled                // Text says which disk is full, or is empty if all have room again
)

var mainCalled atomic.Bool

// isHelper is set at the start of a helper.
var isHelper bool

// Refusal returns an error if this program can't start helpers.
func Refusal() error {
	if !mainCalled.Load() {
		return errors.New("mount needs a program that calls manager.Main first")
	}
	return nil
}

// Main must be called at the start of main. In a helper it never returns.
func Main() {
	if _, ok := samehost.StartedAs(processName); !ok {
		mainCalled.Store(true)
		return
	}
	isHelper = true
	signal.Notify(make(chan os.Signal, 1)) // only the node says when to end
	unix.CloseOnExec(samehost.SocketFD)
	if samehost.IsProtected() {
		samehost.Protect()
		samehost.ProtectSession()
		go samehost.LockMemory()
	}
	h := &helper{file: recordFile{os.Stdin}, ending: make(chan struct{}, 1)}
	h.record = h.file.read()
	h.record.Holder = os.Getpid()
	orders := json.NewDecoder(os.NewFile(samehost.SocketFD, "node"))
	var first order
	_ = orders.Decode(&first) // without it, the deadline has passed
	h.deadline.Store(int64(first.Deadline))
	if len(h.record.Volumes) > 0 {
		h.inherit()
	} else {
		go h.follow(orders, first)
		tell(mounted, textOf(h.mountAll(first.Mounts)))
		h.watch()
	}
	h.unmountAll()
	syscall.Exit(0) // with the race detector, os.Exit pauses for a second
}

// tell never waits for the node. If the node is dead, a note goes to its standard error.
func tell(e event, text string) {
	line, _ := json.Marshal(report{e, text})
	if unix.Send(samehost.SocketFD, line, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) != nil && e == noted {
		go fmt.Fprintf(os.Stderr, "%s: %q\n", processName, text)
	}
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

type helper struct {
	file     recordFile
	record   record
	ending   chan struct{}
	deadline atomic.Int64
	lost     atomic.Bool

	mu       sync.Mutex
	disks    []*disk
	mounting bool // a mount is under way, which nothing can shut down
}

func (h *helper) follow(orders *json.Decoder, o order) {
	for {
		h.deadline.Store(int64(o.Deadline))
		if o.Unmount {
			async.Offer(h.ending, struct{}{})
		}
		stopFlush, stopFence := leaseclock.At(o.Deadline-flushAhead, func() { go h.flush() }), leaseclock.At(o.Deadline, h.fence)
		if orders.Decode(&o) != nil {
			h.fence()
			return
		}
		stopFlush()
		stopFence()
	}
}

// watch examines the mounts each second, until the helper must end.
func (h *helper) watch() {
	var told string
	for ticks := time.Tick(time.Second); ; {
		select {
		case <-h.ending:
			return
		case <-ticks:
		}
		var lack string
		for _, d := range h.disks {
			lack = cmp.Or(lack, d.lack())
			if err := d.fault(); err != nil && h.mayWrite() {
				tell(broken, fmt.Sprintf("the disk on %s has failed: %v", d.Path, err))
				ticks = nil
			}
		}
		if lack != told {
			told = lack
			tell(filled, lack)
		}
	}
}

// mayWrite looks at the clock itself, because a timer is late after the machine was frozen.
func (h *helper) mayWrite() bool {
	return !h.lost.Load() && samehost.Boottime() < time.Duration(h.deadline.Load())
}

func (h *helper) held() (_ []*disk, complete bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.disks, !h.mounting
}

func (h *helper) flush() {
	disks, _ := h.held()
	async.Each(disks, func(_ int, d *disk) { d.flushMetadata() })
}

// fence shuts all file systems down at the same time. It may be repeated.
func (h *helper) fence() {
	if !h.lost.Swap(true) {
		tell(expired, "")
	}
	disks, complete := h.held()
	down := make([]bool, len(disks))
	async.Each(disks, func(i int, d *disk) { down[i] = d.shutDown() })
	if complete && !slices.Contains(down, false) {
		tell(silenced, "")
	}
	async.Offer(h.ending, struct{}{})
}

// inherit takes over the disks of an earlier helper. Another machine may have them by now, so it saves no data.
// The shutdown of ext4 still writes the first block of its journal.
func (h *helper) inherit() {
	for _, v := range h.record.Volumes {
		d := &disk{volume: v}
		d.open(d.mounts())
		h.disks = append(h.disks, d)
	}
	h.fence()
}

func (h *helper) mountAll(mounts []config.Mount) error {
	claimed := time.Now()
	for _, m := range mounts {
		v, err := examineWithin(answerMax, m)
		if err == nil {
			err = h.prepare(v, claimed)
		}
		if err == nil {
			err = h.mount(v)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// prepare makes sure that nothing on this machine uses the device or the path, and waits for a late unmount on another.
func (h *helper) prepare(v volume, claimed time.Time) error {
	if v.Contains(resolved(h.record.GroupsFile)) || v.Contains(recordsDir) {
		return fmt.Errorf("a mount on %s would hide the node's own data. Use another path", v.Path)
	}
	if err := v.refuseMounted(self().mounts()); err != nil {
		return err
	}
	for began := time.Now(); v.inUse(); time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > time.Second {
			return fmt.Errorf("the device %s is in use, or already mounted in another mount namespace. Run: lsblk %s", v.Device, v.File)
		}
	}
	err := v.emptyCache()
	if err == nil && v.mayGetLateWrite(procinfo.Sysctl("kernel/osrelease")) {
		for time.Since(claimed) < lateUnmountMax && h.mayWrite() {
			time.Sleep(tick)
		}
		err = v.emptyCache()
	}
	if err != nil {
		return err
	}
	return os.MkdirAll(v.Path, 0o755)
}

func (h *helper) mount(v volume) error {
	h.update(true)
	defer h.update(false)
	if err := h.save(v); err != nil {
		return err
	}
	if !h.mayWrite() {
		return errors.New("the lease has ended before the mount")
	}
	// With -w, a protected device is an error, and is not mounted read-only.
	_, _, err := runTool("mount", h.file.File, "-i", "-n", "-w", "-t", v.Type, "-o", v.mountOptions(), "--source", v.File, "--target", v.Path)
	d := &disk{volume: v}
	if mounts := v.mounts(); len(mounts) > 0 || err == nil {
		d.Serial = v.serial()
		d.open(mounts)
		h.update(false, d)
	}
	if !h.mayWrite() {
		h.fence()
	}
	saveErr := h.save() // also after a failure, which may have left a mount
	if err = cmp.Or(err, saveErr); err != nil || d.root == nil {
		return fmt.Errorf("can't mount %s: %w", v.Device, cmp.Or(err, errors.New("the mount has vanished")))
	}
	return nil
}

func (h *helper) update(mounting bool, added ...*disk) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mounting, h.disks = mounting, append(h.disks, added...)
}

// save records the disks that are mounted, and those that are about to be.
func (h *helper) save(next ...volume) error {
	h.record.Volumes = nil
	for _, d := range h.disks {
		h.record.Volumes = append(h.record.Volumes, d.volume)
	}
	h.record.Volumes = append(h.record.Volumes, next...)
	return h.file.write(h.record)
}

// unmountAll removes the record, or leaves the failure in it.
func (h *helper) unmountAll() {
	h.record.Volumes = nil
	for _, d := range slices.Backward(h.disks) {
		if err := h.unmount(d); err != nil {
			d.shutDown() // nobody watches the deadline after this process
			h.record.Volumes = slices.Insert(h.record.Volumes, 0, d.volume)
			h.record.Failure = fmt.Sprintf("can't unmount %s: %v", d.Path, err)
		}
	}
	if len(h.record.Volumes) > 0 {
		_ = h.file.write(h.record)
	} else {
		_ = os.Remove(h.record.path())
	}
}

func (h *helper) unmount(d *disk) error {
	var busySince time.Time
	named := map[process]bool{}
	for ; ; time.Sleep(10 * time.Millisecond) {
		if !h.mayWrite() {
			h.fence()
		}
		busyFor := time.Since(cmp.Or(busySince, time.Now()))
		users := d.users()
		for _, p := range users {
			if p == 1 || int(p) == os.Getppid() { // an app in Go may have left a file open in the node
				continue
			}
			if !named[p] {
				named[p] = true
				tell(noted, fmt.Sprintf("ending %v, which uses %s", p, d.Path))
				_ = unix.Kill(int(p), unix.SIGTERM)
			}
			if busyFor > termGrace || !h.mayWrite() {
				_ = unix.Kill(int(p), unix.SIGKILL)
			}
		}
		var err error
		if len(users) == 0 {
			if !h.mayWrite() {
				h.fence()
			}
			err = d.detachLower() // first, because a mounted image keeps its file open for writing
		}
		if h.mayWrite() && (len(users) == 0 || busyFor > busyMax) {
			saveErr := d.save()
			err = cmp.Or(err, saveErr)
		}
		if len(users) > 0 {
			err = fmt.Errorf("it is busy: %v still uses it", users[0])
		} else if err == nil {
			if !h.mayWrite() {
				h.fence()
			}
			err = d.unmount()
		}
		if err == nil {
			return nil
		} else if busyFor > busyMax {
			return cmp.Or(d.obstacle(), err)
		}
		busySince = cmp.Or(busySince, time.Now())
	}
}
