package systemd

// A process that wakes ten times a second costs about a hundredth of a core. So the stand-ins sleep, and the node, which is
// awake anyway, tells each one when its slice has changed.

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/manager/local/samehost"
)

const (
	stirSignal = unix.SIGWINCH   // a process ignores it until it asks for it
	sleepMax   = 5 * time.Second // for a node that hangs
)

// Stirs is the stand-in's side.
type Stirs chan os.Signal

// NewStirs notes all changes from now on.
func NewStirs() Stirs {
	s := make(Stirs, 1)
	signal.Notify(s, stirSignal)
	return s
}

// Await returns within a Tick after the processes of the slice or their groups have changed, and sometimes without a change.
func (s Stirs) Await(ctx context.Context) { async.ReceiveWithin(ctx, s, async.UntilBeat(sleepMax)) }

// StayAwake makes a stand-in stir itself, so that the tripwire of a start needs no node. It sleeps until systemd makes a cgroup
// in the slice. From then on it wakes at each Tick, because the kernel does not tell of a new process group.
func StayAwake(name string) (stop func()) {
	unit := samehost.Unit(name)
	_ = unit.Cgroup().Create(0o755) // systemd takes it over. Without it, the start of each other unit would end the sleep
	return async.Start(context.Background(), func(ctx context.Context) {
		cpu := cgroup.NewMeter(unit.Cgroup())
		defer cpu.Close()
		mayHaveRun := func() bool { return cpu.MayHaveRun() || len(logins.Processes(unit.Service())) > 0 }
		stirSelf(ctx, unit.Cgroup(), unit.Gone, mayHaveRun)
	})
}

// stirSelf leaves out most stirs while the unit's processes sleep, because a new group needs the CPU. It stirs once more at its end.
func stirSelf(ctx context.Context, slice cgroup.Dir, isGone, mayHaveRun func() bool) {
	const afterRun, whileQuiet = 2, 10 // in Ticks; logind may move a process just after it has run
	stir := func() { _ = unix.Kill(os.Getpid(), stirSignal) }
	defer stir()
	for quiet := 0; ; {
		if quiet <= afterRun || quiet%whileQuiet == 0 {
			stir()
			if isGone() {
				awaitCgroup(ctx, slice, isGone)
			}
		}
		if !async.Sleep(ctx, Tick) {
			return
		}
		quiet++
		if mayHaveRun() {
			quiet = 0
		}
	}
}

// cgroupSignal is not stirSignal, because a stand-in must not wake from its own stir. Go ignores it, unless it is asked for.
const cgroupSignal = unix.SIGIO

// awaitCgroup returns when the slice may have got a cgroup. It returns at once if the kernel can't tell.
func awaitCgroup(ctx context.Context, slice cgroup.Dir, isGone func() bool) {
	changed := make(chan os.Signal, 1)
	signal.Notify(changed, cgroupSignal)
	defer signal.Stop(changed)
	end, err := slice.SignalFirstChild(cgroupSignal)
	if err != nil {
		return
	}
	defer end()
	if isGone() { // the cgroup may have come before the kernel was asked
		async.Receive(ctx, changed)
	}
}

// Stir wakes a stand-in now.
func Stir(standIn *os.Process) { _ = standIn.Signal(stirSignal) }

// sleeper is the node's side.
type sleeper struct {
	name      string
	standIn   *os.Process
	exited    <-chan struct{}
	cpu       *cgroup.Meter // of the slice
	processes string
}

var sleepers struct {
	sync.Mutex
	all []*sleeper
}

// StirOnChange watches the slice of a unit or a project until its stand-in has exited.
func StirOnChange(name string, standIn *os.Process, exited <-chan struct{}) {
	sleepers.Lock()
	defer sleepers.Unlock()
	sleepers.all = append(sleepers.all, &sleeper{name: name, standIn: standIn, exited: exited, cpu: cgroup.NewMeter(samehost.Unit(name).Cgroup())})
	if len(sleepers.all) == 1 {
		go func() {
			for stirSleepers() {
				time.Sleep(async.UntilBeat(Tick))
			}
		}()
	}
}

// stirSleepers reports whether any is left.
func stirSleepers() bool {
	sleepers.Lock()
	defer sleepers.Unlock()
	left := sleepers.all[:0]
	for _, s := range sleepers.all {
		if async.Closed(s.exited) {
			s.cpu.Close()
			continue
		}
		// No process begins, ends or changes its group without using the CPU.
		if s.cpu.MayHaveRun() && s.hasOtherProcesses() {
			Stir(s.standIn)
		}
		left = append(left, s)
	}
	sleepers.all = left
	return len(left) > 0
}

func (s *sleeper) hasOtherProcesses() bool {
	var text []byte
	for _, pid := range samehost.Unit(s.name).ProcessesInSlice() {
		group, _ := unix.Getpgid(pid)
		text = fmt.Appendln(text, pid, group)
	}
	before := s.processes
	s.processes = string(text)
	return s.processes != before
}
