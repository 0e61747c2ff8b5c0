package floatingip

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
)

// socket sends and receives one kind of packets on one interface. A nil socket does nothing.
type socket struct {
	file *os.File
	conn syscall.RawConn
}

func openSocket(domain, kind, protocol int, prepare func(fd int) error) (*socket, error) {
	fd, err := unix.Socket(domain, kind|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return nil, err
	}
	err = prepare(fd)
	s := &socket{file: os.NewFile(uintptr(fd), "neighbours")}
	if err == nil {
		s.conn, err = s.file.SyscallConn()
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// openFrames binds to one type. A socket for all types would also see the frames that an ingress filter drops.
func openFrames(index int, etherType uint16) (*socket, error) {
	return openSocket(unix.AF_PACKET, unix.SOCK_DGRAM, 0, func(fd int) error { return unix.Bind(fd, linkAddress(index, etherType, mac{})) })
}

func openNDP(index int) (*socket, error) {
	var blocked unix.ICMPv6Filter
	for kind := range 256 {
		if kind != solicitation && kind != advertisement {
			blocked.Data[kind/32] |= 1 << (kind % 32)
		}
	}
	return openSocket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6, func(fd int) error {
		return errors.Join(
			unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, index),
			unix.SetsockoptICMPv6Filter(fd, unix.IPPROTO_ICMPV6, unix.ICMPV6_FILTER, &blocked),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255),
			unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_LOOP, 0))
	})
}

// send ignores errors: a packet that is not sent gets no answer.
func (s *socket) send(b []byte, to unix.Sockaddr) {
	if s != nil {
		_ = s.conn.Control(func(fd uintptr) { _ = unix.Sendto(int(fd), b, 0, to) })
	}
}

// receive delivers packets until ctx ends, and then closes the socket.
func (s *socket) receive(ctx context.Context, index int, to chan<- packet) {
	if s == nil {
		return
	}
	context.AfterFunc(ctx, s.close)
	for b, count := make([]byte, 1500), 1; ctx.Err() == nil; count++ {
		var size int
		var from unix.Sockaddr
		var err error
		failed := s.conn.Read(func(fd uintptr) bool {
			size, from, err = unix.Recvfrom(int(fd), b, 0)
			return err != unix.EAGAIN
		})
		if failed != nil || err != nil { // the interface was down. Go repeats that error until the next packet arrives
			async.Sleep(ctx, lookEvery)
		} else if p, ok := parse(b[:size], from, index); ok {
			select {
			case to <- p:
			case <-ctx.Done():
			}
		}
		if count%50 == 0 { // a storm of broadcasts must not cost the node its lease
			async.Sleep(ctx, 10*time.Millisecond)
		}
	}
}

func parse(b []byte, from unix.Sockaddr, index int) (p packet, ok bool) {
	switch from := from.(type) {
	case *unix.SockaddrInet6:
		p, ok = parseNDP(b, netip.AddrFrom16(from.Addr))
	case *unix.SockaddrLinklayer:
		if from.Ifindex != index || from.Pkttype == unix.PACKET_OTHERHOST { // as for a VLAN on top of this interface
			break
		}
		if p, ok = parseARP(b, from.Pkttype == unix.PACKET_HOST); !ok {
			p, ok = parseCall(b)
			p.from = mac(from.Addr[:])
		}
	}
	p.on = index
	return p, ok
}

func (s *socket) close() {
	if s != nil {
		_ = s.file.Close()
	}
}
