package rig

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Wire carries the frames between two network devices, and can delay and lose them.
// It replaces netem, which some kernels lack.
type Wire struct {
	Delay  atomic.Int64 // in each direction
	Jitter atomic.Int64 // maximum random extra delay; frames keep their order
	Loss   atomic.Int64 // of a million frames, in each direction

	ends [2]*os.File
}

// NewWire connects two devices of [OpenTap], and owns them.
func NewWire(a, b *os.File) *Wire {
	w := &Wire{ends: [2]*os.File{a, b}}
	go w.carry(a, b)
	go w.carry(b, a)
	return w
}

// OpenTap makes a network device in the thread's network. The returned file reads and writes its frames.
func OpenTap(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	req.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.TUNSETIFF, uintptr(unsafe.Pointer(req))); errno != 0 {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("make the device %s: %w", name, errno)
	}
	return os.NewFile(uintptr(fd), name), nil
}

type frame struct {
	at   time.Time
	data []byte
}

// wireLength is the maximum number of queued frames. Further frames are
// dropped.
const wireLength = 4096

func (w *Wire) carry(from, to *os.File) {
	under := make(chan frame, wireLength)
	go func() {
		for f := range under {
			time.Sleep(time.Until(f.at))
			_, _ = to.Write(f.data) // a frame may get lost
		}
	}()
	defer close(under)
	buf := make([]byte, 1<<16)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		if rand.Int64N(1e6) < w.Loss.Load() {
			continue
		}
		late := w.Delay.Load()
		if j := w.Jitter.Load(); j > 0 {
			late += rand.Int64N(j)
		}
		select {
		case under <- frame{time.Now().Add(time.Duration(late)), append([]byte(nil), buf[:n]...)}:
		default:
		}
	}
}

// Close removes both devices.
func (w *Wire) Close() {
	for _, f := range w.ends {
		_ = f.Close()
	}
}
