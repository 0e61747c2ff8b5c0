package warden

import (
	"os"
	"time"

	"github.com/regent/regent/manager/internal/fence/watchdog"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/fence/proof"
)

// When is the machine reset? A watchdog resets it unless somebody writes to the device in time.
//
//   - The node opens the device and shares it with each of its wardens. So it stays open if one of them dies.
//   - Both feed it, but only as long as proof.MayFeed allows that.
//   - A node that stops turns it off. If the node dies, the warden turns it off when the node and its
//     distributed apps are gone.

const feedEvery = 500 * time.Millisecond

// feeder writes to a watchdog device regularly, from its own goroutine, so that the watchdog doesn't
// reset the machine. A nil feeder does nothing.
type feeder struct {
	device    *os.File
	deadlines chan time.Duration
	off       chan struct{} // closed when the watchdog is turned off
}

// startFeeder returns a feeder that waits for its first deadline.
func startFeeder(device *os.File) *feeder {
	f := &feeder{device: device, deadlines: make(chan time.Duration, 1), off: make(chan struct{})}
	go f.run()
	return f
}

func (f *feeder) run() {
	tick := time.Tick(feedEvery)
	for deadline, open := <-f.deadlines; open; {
		if proof.MayFeed(samehost.Boottime(), deadline) {
			write(f.device, watchdog.Feed)
		}
		select {
		case deadline, open = <-f.deadlines:
		case <-tick:
		}
	}
	write(f.device, watchdog.MagicClose)
	_ = f.device.Close()
	close(f.off)
}

// feedUntil sets the deadline from which the feeder computes when to stop feeding; 0 means no deadline.
// Only one goroutine may call it. It never blocks.
func (f *feeder) feedUntil(deadline time.Duration) {
	if f == nil {
		return
	}
	select {
	case <-f.deadlines:
	default:
	}
	f.deadlines <- deadline
}

// close turns the watchdog off.
func (f *feeder) close() {
	if f != nil {
		close(f.deadlines)
		<-f.off
	}
}

// write ignores errors. At worst the watchdog then resets the machine, which is safe.
func write(device *os.File, text string) {
	_ = device.SetWriteDeadline(time.Now().Add(startMax)) // the pipe of a dry run may be full
	_, _ = device.WriteString(text)
}
