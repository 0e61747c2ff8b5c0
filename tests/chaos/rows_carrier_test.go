//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"
)

// carrierLoss is a little shorter than the default kv_outage.
const carrierLoss = 1200 * time.Millisecond

// losesCarrier demands that the app survives, and that the host reaches the others as soon as its link is back.
// Left to itself, the kernel would need 0.8 s more.
func (r *run) losesCarrier() {
	var delays []time.Duration
	for range cmp.Or(*times, 8) {
		time.Sleep(quiet + rand.N(time.Second))
		r.strike(func(m *member) {
			over := time.After(carrierLoss)
			r.must(r.net.carrier(m.host, false))
			<-over
			r.must(r.net.carrier(m.host, true))
			back := time.Now()
			_, _ = dialer{m.host.in}.Dial("tcp", addressOf(r.other())+":9") // a refusal is an answer too
			delays = append(delays, time.Since(back))
		})
		r.stays(lease.TTL)
		r.heal()
		r.calm()
	}
	if r.note("another host answered %s s after the link was back", spread(delays)); median(delays) > lease.Request {
		r.fail("neighbours", "the host was still silent for %v", delays)
	}
	r.rest()
}

// carrier turns a host's port of the switch on or off. Unlike a cut, the host's kernel notices that.
// It starts no command, because the length of the fault must be exact.
func (w *network) carrier(h *host, on bool) error {
	port, err := unix.NewIfreq(fmt.Sprint("p", h.i))
	if err != nil {
		return err
	}
	var fd int
	if w.hub.in.do(func() { fd, err = unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0) }); err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	if port.SetUint16(unix.IFF_MULTICAST); on {
		port.SetUint16(unix.IFF_MULTICAST | unix.IFF_UP)
	}
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, port)
}
