package peer

// Who kills the subprocesses that a dead node has not seen, such as a daemon or a very new one? The sweeper does.
// It is a child of the node, begins with the first function, and only waits for the node's end.

import (
	"encoding/json"
	"os"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager/local/samehost"
)

// sweep is what must follow the end of the node. The zero value is nothing.
type sweep struct {
	Program samehost.Process
	Trail   uint64
	Since   uint64
}

// sweeper is the node's side of that process.
type sweeper struct {
	trail  *os.File
	socket *os.File        // nil: it has never run
	ended  <-chan struct{} // closed when it is gone
}

// watch says that functions run from now on. It starts the sweeper if there is none.
func (s *sweeper) watch(program int, f *family) error {
	p, err := samehost.Find(program)
	if err != nil {
		return err
	}
	if s.socket == nil || async.Closed(s.ended) {
		if err := s.start(); err != nil {
			return err
		}
	}
	return s.send(sweep{Program: p, Trail: f.trail, Since: f.since})
}

// rest says that no function runs.
func (s *sweeper) rest() {
	if s.socket != nil {
		_ = s.send(sweep{}) // a sweeper that is gone kills nothing
	}
}

func (s *sweeper) send(order sweep) error {
	_ = s.socket.SetWriteDeadline(time.Now().Add(10 * time.Millisecond)) // somebody may have stopped it
	return json.NewEncoder(s.socket).Encode(order)
}

func (s *sweeper) start() error {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = null.Close() }()
	files := []*os.File{null, null, null, s.trail}
	child, _, socket, err := samehost.Reexec(sweeperName, os.ProcAttr{Env: childEnv(), Files: files, Sys: &syscall.SysProcAttr{}})
	if err != nil {
		return err
	}
	if s.socket != nil {
		_ = s.socket.Close()
	}
	s.socket = socket
	s.ended = async.Go(func() { _, _ = child.Wait() })
	return nil
}

// runSweeper is the main function of that process.
func runSweeper() {
	ignoreSignals()
	last := lastOrder(json.NewDecoder(os.NewFile(samehost.SocketFD, "node")))
	if last == (sweep{}) {
		return
	}
	// A subprocess of another user never ends. The program lives on if its last function has just returned.
	time.AfterFunc(firstprocess.OrphanMax, func() { os.Exit(1) })
	for lives(last.Program) {
		time.Sleep(time.Millisecond)
	}
	left := family{trail: last.Trail, since: last.Since}
	left.end(os.NewFile(trailFD, "trail"))
}

// lastOrder returns when the node is gone.
func lastOrder(orders *json.Decoder) (last sweep) {
	for {
		var next sweep
		if orders.Decode(&next) != nil {
			return last
		}
		last = next
	}
}
