package peer

// Who kills the subprocesses that a dead node has not seen, such as a very new one? The sweeper does.
// It is a child of the node, and sleeps until a pipe closes that only the node has open. Then it reads the node's last order.

import (
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager/local/samehost"
)

// sweep is what must follow the end of the node. The zero value is nothing.
type sweep struct {
	Program int64
	Trail   uint64
	Mark    uint64
	Since   uint64
}

// sweeper is the node's side of that process.
type sweeper struct {
	lifeline *os.File // its end of the pipe
	order    *os.File // is in memory, so the node never waits, and no order is lost
}

// newSweeper also returns the node's end of the pipe.
func newSweeper() (_ sweeper, nodesEnd int, _ error) {
	var ends [2]int
	if err := unix.Pipe2(ends[:], unix.O_CLOEXEC); err != nil {
		return sweeper{}, 0, err
	}
	order, err := unix.MemfdCreate(sweeperName, unix.MFD_CLOEXEC)
	if err != nil {
		return sweeper{}, 0, err
	}
	s := sweeper{os.NewFile(uintptr(ends[0]), "lifeline"), os.NewFile(uintptr(order), "order")}
	return s, ends[1], s.write(sweep{})
}

func (s sweeper) write(order sweep) error {
	return binary.Write(io.NewOffsetWriter(s.order, 0), binary.NativeEndian, order)
}

// watch says that functions run from now on.
func (s sweeper) watch(f *family) {
	_ = s.write(sweep{int64(f.program), f.trail, f.marked.mark, f.since}) // the first order has taken the memory
}

// rest says that no function runs.
func (s sweeper) rest() { _ = s.write(sweep{}) }

// keep starts the sweeper, and again if somebody kills it. The pause grows while it ends early, because an init function may fail at each start.
func (s sweeper) keep(trail *os.File, log *slog.Logger) {
	for pause := time.Duration(0); ; pause = min(2*pause+time.Second, time.Hour) {
		began := time.Now()
		err := s.run(trail)
		if time.Since(began) > time.Minute {
			pause = 0
		}
		time.Sleep(time.Second) // first, because whoever has killed it may kill the node too
		log.Warn("Regent-sweeper has ended, and starts again", "err", err, "after", pause)
		time.Sleep(pause)
	}
}

func (s sweeper) run(trail *os.File) error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = null.Close() }()
	files := []*os.File{null, null, null, trail, s.lifeline, s.order}
	child, _, socket, err := samehost.Reexec(sweeperName, os.ProcAttr{Env: childEnv(), Files: files, Sys: &syscall.SysProcAttr{}})
	if err != nil {
		return err
	}
	_ = socket.Close()
	state, err := child.Wait()
	if err != nil {
		return err
	}
	return errors.New(state.String())
}

// runSweeper is the main function of that process.
func runSweeper() {
	ignoreSignals()
	if _, err := os.NewFile(lifelineFD, "lifeline").Read(make([]byte, 1)); err != io.EOF {
		return
	}
	var last sweep
	order := io.NewSectionReader(os.NewFile(orderFD, "order"), 0, int64(binary.Size(last)))
	if binary.Read(order, binary.NativeEndian, &last) != nil || last == (sweep{}) {
		return
	}
	time.AfterFunc(firstprocess.OrphanMax, func() { os.Exit(1) }) // a subprocess of another user never ends
	left := family{program: int(last.Program), isDying: true, trail: last.Trail, marked: marked{mark: last.Mark}, since: last.Since}
	left.end(os.NewFile(trailFD, "trail"))
}
