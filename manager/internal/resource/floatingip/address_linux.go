package floatingip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/config"
)

const (
	lookEvery   = 200 * time.Millisecond
	repairMax   = 3 * time.Second // how long an address may be unusable on a working link before its app counts as crashed
	announceMax = 5 * time.Second // announcements never end, because a neighbour may have missed some
)

// address is a floating address on this machine.
type address struct {
	config.FloatingIP
	link     netlink.Link // as of the latest find
	bits     int          // the length of the prefix that add has used last
	inSubnet bool         // the machine has an address of its own in the same subnet
	gate     *gate
	left     func() time.Duration // for how long the address may still answer
}

// linkError says that the interface is down or missing. That is no crash: the app moves only if another node does better.
type linkError struct{ error }

// holdings has a holding for each address that this process holds.
var holdings sync.Map

type holding struct {
	since time.Time
	left  func() time.Duration
}

// heldFor returns for how long this process has held an address, or 0 if it may not answer for it now.
func heldFor(ip netip.Addr) time.Duration {
	if h, ok := holdings.Load(ip); ok && h.(holding).left() > 0 {
		return time.Since(h.(holding).since)
	}
	return 0
}

// isFloating recognizes an address that renew has made.
func isFloating(a netlink.Addr) bool { return a.PreferedLft == 0 && a.Flags&unix.IFA_F_PERMANENT == 0 }

func (a *address) ip() []byte { return a.Address.Addr().AsSlice() }

// find chooses the interface, and reports whether the address is there.
func (a *address) find() (present bool, _ error) {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL) // if addresses change meanwhile, there is an error and a result
	if err != nil && len(all) == 0 {
		return false, err
	}
	return a.findAmong(all)
}

func (a *address) findAmong(all []netlink.Addr) (present bool, err error) {
	var link netlink.Link
	if a.Interface != "" {
		if link, err = netlink.LinkByName(a.Interface); err != nil {
			return false, linkError{fmt.Errorf("interface %s: %w. See: ip link", a.Interface, err)}
		}
	}
	index, longest := 0, -1
	for _, other := range all {
		switch bits, _ := other.Mask.Size(); {
		case isFloating(other):
			present = present || other.IP.Equal(a.ip())
		case other.IP.Equal(a.ip()):
			return false, errors.New("the address is in use on this machine. Remove it from the machine's network settings")
		case other.Contains(a.ip()) && bits > longest && (link == nil || link.Attrs().Index == other.LinkIndex):
			index, longest = other.LinkIndex, bits
		}
	}
	if a.inSubnet = index != 0; index == 0 && a.link != nil {
		index = a.link.Attrs().Index // the machine's own address may be gone for a while
	}
	if link == nil && index != 0 {
		link, err = netlink.LinkByIndex(index)
	}
	if link == nil {
		return present, linkError{cmp.Or(err, errors.New("the address is outside every subnet of this machine. Correct it, or write {address: ADDRESS, interface: NAME}"))}
	}
	if a.link = link; link.Attrs().RawFlags&unix.IFF_LOWER_UP == 0 {
		return present, linkError{fmt.Errorf("the interface %s is down", link.Attrs().Name)}
	}
	return present, nil
}

// take adds the address, unless somebody else has it. hold keeps it until the instance is gone or killed.
func (h *Holder) take(i *run.Instance, ip config.FloatingIP) (hold func(), err error) {
	a := &address{FloatingIP: ip, left: func() time.Duration {
		if deadline := h.Deadline(); i.Killed() == nil && i.Awake().Err() == nil { // in this order: after a kill, the deadline may be that of the next session
			return deadline - samehost.Boottime()
		}
		return 0
	}}
	if _, err = a.find(); err == nil {
		a.gate, err = newGate(ip.Address.Addr())
	}
	if err == nil {
		a.remove() // a node that was killed may have left it
		err = a.awaitFree(i.Ending())
	}
	if err == nil {
		err = i.Ending().Err()
	}
	if err == nil {
		err = a.renew()
	}
	if err == nil {
		err = a.announce()
	}
	if err != nil {
		a.release()
	}
	return func() { h.hold(i, a) }, explain(ip, err)
}

func (h *Holder) hold(i *run.Instance, a *address) {
	defer a.release()
	holdings.Store(a.Address.Addr(), holding{time.Now(), a.left})
	defer holdings.Delete(a.Address.Addr())
	var renewed time.Duration  // the deadline that the kernel knows
	var leftThen time.Duration // what was left of it at that time; see keyTimeout
	var announced time.Time
	for worked, pause := time.Now(), time.Duration(0); i.Killed() == nil; {
		select {
		case <-i.Gone():
			return
		case <-i.Awake().Done():
			if !h.sitOutFreeze(i, a) {
				return
			}
			worked, renewed, pause = time.Now(), 0, 0
		case <-time.After(min(lookEvery, max(a.left()/4, 5*time.Millisecond))): // a renewal may arrive just before the deadline
		}
		deadline := h.Deadline()
		present, err := a.find()
		if left := max(a.left(), 0); !present || deadline != renewed || left < leftThen*2/3 {
			renewErr := a.renew()
			renewed, leftThen, err = deadline, left, cmp.Or(err, renewErr)
		}
		switch _, down := errors.AsType[linkError](err); {
		case down:
			worked, renewed, pause = time.Now(), 0, 0
		case err != nil && time.Since(worked) > repairMax:
			i.MarkUnhealthy(explain(a.FloatingIP, err).Error())
		case err != nil:
			renewed, pause = 0, 0
		case !present && a.left() > 0:
			h.Log.Warn("the floating address was gone, and is back", "address", a.Address.String())
			pause = 0
			fallthrough
		default:
			if worked = time.Now(); time.Since(announced) > pause && a.announce() == nil {
				announced, pause = worked, min(2*pause+lookEvery, announceMax)
			}
		}
	}
}

// sitOutFreeze gives the address up until the instance thaws, and reports whether it has. The app's sockets stay open.
func (h *Holder) sitOutFreeze(i *run.Instance, a *address) bool {
	_ = a.renew() // closes the gate
	if !a.remove() {
		i.Kill(errors.New("the lease ran out, and the floating address could not be removed"))
	}
	if !i.AwaitThaw(i.Ending()) {
		return false
	}
	if _, err := a.find(); err == nil {
		_ = a.renew() // the caller tries again
	}
	return true
}

// renew opens the gate, and adds the address for the same time, rounded up to seconds. A preferred lifetime of 0 keeps
// outgoing IPv6 connections from using the address, also those of the node.
func (a *address) renew() (err error) {
	if a.gate == nil || a.gate.openFor(a.left) != nil { // before Linux 6.9, "nft flush ruleset" damages the gate
		a.gate.remove()
		if a.gate, err = newGate(a.Address.Addr()); err != nil {
			a.remove() // nothing would silence it
			return err
		}
		err = a.gate.openFor(a.left)
	}
	if err != nil || a.left() <= 0 {
		return err
	}
	return a.add(max(int(a.left().Seconds()+1.1), 1))
}

// remove reports whether the address is certainly gone.
func (a *address) remove() bool {
	all, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
	for _, other := range all {
		if other.IP.Equal(a.ip()) && isFloating(other) {
			err = errors.Join(err, deleteAddr(other))
		}
	}
	return err == nil
}

func deleteAddr(a netlink.Addr) error {
	return netlink.AddrDel(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: a.LinkIndex}}, &a)
}

// release silences the address for good. If it can't be removed, its locks stay.
func (a *address) release() {
	if a.gate != nil && !a.remove() {
		a.gate.locks = nil
	}
	a.gate.remove()
}

// RemoveLeftovers removes the addresses of nodes that have died on this machine. They are silent already, but
// programs on this machine could not reach the next holder until they expire.
func RemoveLeftovers() {
	done := async.Go(func() {
		all, _ := netlink.AddrList(nil, netlink.FAMILY_ALL)
		for _, left := range all {
			if ip, _ := netip.AddrFromSlice(left.IP); isFloating(left) {
				name := lockName(ip.Unmap())
				if locks := tablesNamed(name); len(locks) > 0 && len(tablesNamed(name+"-key")) == 0 && deleteAddr(left) == nil {
					go deleteTables(new(nftables.Conn), locks...)
				}
			}
		}
	})
	async.ReceiveWithin(context.Background(), done, 100*time.Millisecond) // a failover may wait for this function
}

// Check returns why this node could not hold the address now. It does not ask the network.
func Check(ip config.FloatingIP) error {
	_, err := (&address{FloatingIP: ip}).find()
	_, badKernel := listTables()
	noPackets := send(unix.AF_PACKET, unix.SOCK_DGRAM, 0, func(int) error { return nil })
	return lacks.Join(explain(ip, err), explain(ip, cmp.Or(explainKernel(badKernel), noPackets)))
}

func explain(ip config.FloatingIP, err error) error {
	if errors.Is(err, os.ErrPermission) {
		err = fmt.Errorf("%w. Run the node as root, or with CAP_NET_ADMIN and CAP_NET_RAW", err)
	}
	if err != nil {
		return fmt.Errorf("floating_ip %v: %w", ip.Address.Addr(), err)
	}
	return nil
}
