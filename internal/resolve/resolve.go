// Package resolve looks host names up, so that a bad DNS does as little harm as possible. A lookup goes on
// when its caller gives up, and the next caller gets the answer. If DNS is slow or fails, the last answer counts.
package resolve

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
)

const (
	freshMax = 50 * time.Millisecond  // how long a lookup may take before callers use the last answer
	stagger  = 100 * time.Millisecond // between the dials to the addresses of one host
)

type lookup struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

var (
	mu      sync.Mutex
	known   = map[string][]string{} // the last answers
	running = map[string]*lookup{}
)

// Host returns the addresses of a host. It fails only if the host has never had any.
func Host(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return []string{host}, nil
	}
	l := begin(host)
	var stale <-chan time.Time
	if Last(host) != nil {
		stale = time.After(freshMax - time.Since(l.began))
	}
	var err error = &net.DNSError{Name: host, Err: "DNS has not answered yet", IsTimeout: true}
	select {
	case <-l.done:
		err = l.err
	case <-stale:
	case <-ctx.Done():
	}
	if addrs := Last(host); addrs != nil {
		return addrs, nil
	}
	return nil, err
}

func begin(host string) *lookup {
	mu.Lock()
	defer mu.Unlock()
	if running[host] == nil {
		l := &lookup{began: time.Now(), done: make(chan struct{})}
		running[host] = l
		go func() {
			addrs, err := net.LookupHost(host) // resolv.conf limits the time
			mu.Lock()
			defer mu.Unlock()
			if l.err = err; err == nil {
				known[host] = slices.Sorted(slices.Values(addrs))
			}
			delete(running, host)
			close(l.done)
		}()
	}
	return running[host]
}

// Last returns the last answer for a host name, sorted, or nil.
func Last(host string) []string {
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(known[host])
}

// Recall takes answers that an earlier process has got. Newer answers stay.
func Recall(answers map[string][]string) {
	mu.Lock()
	defer mu.Unlock()
	for host, addrs := range answers {
		if known[host] == nil && len(addrs) > 0 {
			known[host] = addrs
		}
	}
}

// All looks several hosts up at once. The result lacks those that have no address within the time.
func All(ctx context.Context, within time.Duration, hosts ...string) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	answers := async.Map(hosts, func(host string) []string {
		addrs, _ := Host(ctx, host)
		return addrs
	})
	all := map[string][]string{}
	for i, addrs := range answers {
		if addrs != nil {
			all[hosts[i]] = addrs
		}
	}
	return all
}

// Dial connects to HOST:PORT by TCP. It tries all addresses of the host, in random order. The first connection wins.
func Dial(ctx context.Context, addr string) (conn net.Conn, err error) {
	host, port, badAddr := net.SplitHostPort(addr)
	addrs, unknown := Host(ctx, host)
	if err := cmp.Or(badAddr, unknown); err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns, errs := make([]net.Conn, len(addrs)), make([]error, len(addrs))
	var dialing sync.WaitGroup
	for _, i := range rand.Perm(len(addrs)) {
		ended := make(chan struct{})
		dialing.Go(func() {
			defer close(ended)
			if conns[i], errs[i] = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(addrs[i], port)); errs[i] == nil {
				cancel()
			}
		})
		async.ReceiveWithin(context.Background(), ended, stagger)
	}
	dialing.Wait()
	for _, c := range conns {
		if conn == nil {
			conn = c
		} else if c != nil {
			_ = c.Close()
		}
	}
	if conn == nil {
		return nil, errs[0]
	}
	if tell, ok := ctx.Value(OnDial{}).(func(net.Conn)); ok {
		tell(conn)
	}
	return conn, nil
}

// OnDial is a context key for package managertest. Its value is a func(net.Conn), which gets each connection of Dial.
type OnDial struct{}
