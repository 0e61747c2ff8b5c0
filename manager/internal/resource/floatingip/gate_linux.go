package floatingip

// How does the kernel silence an address without any help? Two nftables tables see each packet from or to the address:
//
//   - The key marks the packet, until the node's deadline. The table belongs to a socket of the node. So the kernel
//     removes it while the node's process ends, before anybody can prove that death.
//   - The lock drops the packet unless it has the mark. The table outlives the node, and acts until the address has expired.
//
// "nft flush ruleset" skips tables that belong to a socket. Since Linux 6.9 the lock can belong to one too.

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/slew"
)

const (
	markBit      = uint32(1 << 23)  // of the packet's mark; the lock clears it again
	lockOutlasts = 10 * time.Second // how much longer than the key the lock acts
	tableOwner   = 2                // NFT_TABLE_F_OWNER
)

// lockFlags are NFT_TABLE_F_OWNER and NFT_TABLE_F_PERSIST. A test changes them, to imitate an older kernel.
var lockFlags byte = tableOwner | 4

// hook is a place where the kernel shows packets to the gate. At offset, they have the address to compare.
type hook struct {
	number   nftables.ChainHook
	priority nftables.ChainPriority
	offset   uint32
}

// hooks come before and after NAT, so that the ports of containers are silent too. NDP answers from the address itself.
var hooks = map[nftables.TableFamily][]hook{
	nftables.TableFamilyIPv4: {{unix.NF_INET_PRE_ROUTING, -500, 16}, {unix.NF_INET_POST_ROUTING, 500, 12}},
	nftables.TableFamilyIPv6: {{unix.NF_INET_PRE_ROUTING, -500, 24}, {unix.NF_INET_POST_ROUTING, 500, 8}},
	nftables.TableFamilyARP:  {{1, 500, 14}}, // the sender of an outgoing packet
}

// gate is the keys and the locks of one address. Each of their sets has the address as long as its table acts.
type gate struct {
	ip          netip.Addr
	conn        *nftables.Conn
	socket      *netlink.Conn // that of conn
	keys, locks []*nftables.Set
	ladder      ladder
}

func lockName(ip netip.Addr) string { return "regent-" + strings.ReplaceAll(ip.String(), ":", "_") }

// reserveFirstPort takes the netlink port that the kernel would offer to each new socket first; other ports are random.
// A closing socket frees its port, and then deletes the tables of that port, even if they belong to a new socket by then.
var reserveFirstPort = sync.OnceFunc(func() {
	if fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER); err == nil {
		_ = unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	}
})

// listTables is the first use of nftables in a process.
func listTables() ([]*nftables.Table, error) {
	reserveFirstPort()
	return new(nftables.Conn).ListTables()
}

func tablesNamed(name string) []*nftables.Table {
	all, _ := listTables()
	return slices.DeleteFunc(all, func(t *nftables.Table) bool { return t.Name != name })
}

func deleteTables(conn *nftables.Conn, tables ...*nftables.Table) {
	for _, t := range tables {
		conn.DelTable(t)
		_ = conn.Flush() // one by one, because a lock may be gone
	}
}

// newGate makes a closed gate. It replaces the locks of a dead node, and fails if a living node has the keys.
func newGate(ip netip.Addr) (_ *gate, err error) {
	g, name := &gate{ip: ip}, lockName(ip)
	if len(tablesNamed(name+"-key")) > 0 {
		return nil, errors.New("the address is in use by another node on this machine")
	}
	if g.conn, err = nftables.New(nftables.AsLasting(), nftables.WithSockOptions(func(c *netlink.Conn) error { g.socket = c; return nil })); err != nil {
		return nil, explainKernel(err)
	}
	load, store := &expr.Meta{Key: expr.MetaKeyMARK, Register: 1}, &expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: 1}
	for family := range hooks {
		if ip.Is6() != (family == nftables.TableFamilyIPv6) {
			continue
		}
		key, lock := &nftables.Table{Name: name + "-key", Family: family}, &nftables.Table{Name: name, Family: family}
		keyErr := g.addOwnedTable(key, tableOwner)
		err = cmp.Or(err, keyErr)
		if g.addOwnedTable(lock, lockFlags) != nil {
			g.conn.AddTable(lock)
		}
		g.conn.FlushTable(lock)
		g.keys = append(g.keys, g.addRules(key, 0, load, bitwise(^markBit, markBit), store))
		g.locks = append(g.locks, g.addRules(lock, 1, load, bitwise(^uint32(0), markBit), store, // flips the bit
			bitwise(markBit, 0), &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: make([]byte, 4)}, &expr.Verdict{Kind: expr.VerdictDrop}))
	}
	if g.fill(g.locks, lockOutlasts); err == nil {
		err = g.conn.Flush()
	}
	if err != nil {
		_ = g.conn.CloseLasting()
		return nil, explainKernel(err)
	}
	return g, nil
}

func bitwise(mask, xor uint32) expr.Any {
	return &expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: binary.NativeEndian.AppendUint32(nil, mask), Xor: binary.NativeEndian.AppendUint32(nil, xor)}
}

// addRules makes the table act on the packets of the address in its set.
func (g *gate) addRules(t *nftables.Table, order nftables.ChainPriority, action ...expr.Any) *nftables.Set {
	id := uint32(len(g.keys) + len(g.locks) + 1) // package nftables would take it from a global counter, without a lock
	set := &nftables.Set{Table: t, ID: id, Name: "address", KeyType: nftables.TypeIP6Addr, HasTimeout: true}
	if g.ip.Is4() {
		set.KeyType = nftables.TypeIPAddr
	}
	_ = g.conn.AddSet(set, nil) // only elements can be invalid
	for _, h := range hooks[t.Family] {
		chain := g.conn.AddChain(&nftables.Chain{Table: t, Name: fmt.Sprint("hook", h.number), Type: nftables.ChainTypeFilter, Hooknum: &h.number, Priority: new(h.priority + order)})
		g.conn.AddRule(&nftables.Rule{Table: t, Chain: chain, Exprs: append([]expr.Any{
			loadBytes(h.offset, set.KeyType.Bytes),
			&expr.Lookup{SourceRegister: 1, SetName: set.Name, SetID: set.ID},
		}, action...)})
	}
	g.addDoor(set, order)
	return set
}

// addOwnedTable adds a table with flags, which package nftables can't do.
func (g *gate) addOwnedTable(t *nftables.Table, flags byte) error {
	attributes, _ := netlink.MarshalAttributes([]netlink.Attribute{{Type: unix.NFTA_TABLE_NAME, Data: []byte(t.Name + "\x00")}, {Type: unix.NFTA_TABLE_FLAGS, Data: []byte{0, 0, 0, flags}}})
	batch := []byte{0, 0, 0, unix.NFNL_SUBSYS_NFTABLES}
	_, err := g.socket.SendMessages([]netlink.Message{
		{Header: netlink.Header{Type: unix.NFNL_MSG_BATCH_BEGIN, Flags: netlink.Request}, Data: batch},
		{Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWTABLE, Flags: netlink.Request | netlink.Acknowledge}, Data: append([]byte{byte(t.Family), 0, 0, 0}, attributes...)},
		{Header: netlink.Header{Type: unix.NFNL_MSG_BATCH_END, Flags: netlink.Request}, Data: batch},
	})
	if err == nil {
		_, err = g.socket.Receive()
	}
	return err
}

func (g *gate) fill(sets []*nftables.Set, timeout time.Duration) {
	for _, set := range sets {
		g.conn.FlushSet(set)               // older kernels don't renew an element that exists
		if timeout > 20*time.Millisecond { // less than a tick of the kernel would mean for ever
			_ = g.conn.SetAddElements(set, []nftables.SetElement{{Key: g.ip.AsSlice(), Timeout: timeout}})
		}
	}
}

// keyTimeout returns the timeout of a key. A time service can slow the kernel's count down, so the key must be written
// again as the deadline nears. On the slowest clock it ends when the kernel kills a hung node.
func keyTimeout(left time.Duration) time.Duration {
	const late = 100 * time.Millisecond // see policy.Lease.Late
	return min(left, slew.Timeout(left+late))
}

// openFor lets packets pass for most of the time that is left. The kernel counts from the write, so a slow write is repeated
// with less time.
func (g *gate) openFor(left func() time.Duration) error {
	const lateMax = 50 * time.Millisecond
	for early := time.Duration(0); ; early = 2*early + lateMax {
		begun, timeout := time.Now(), max(left()-early, 0)
		if err := g.write(timeout, timeout+early); err != nil || timeout == 0 || time.Since(begun) < early+lateMax {
			return explainKernel(err)
		}
	}
}

// write tells the keys and the locks how much time is left. It changes the ruleset only if a knock does not do.
func (g *gate) write(keys, locks time.Duration) error {
	begun := time.Now()
	if locks < g.ladder.top() && g.knock(keys) {
		return nil
	}
	next := g.ladder.next(keys)
	g.writeLadder(next)
	g.fill(g.keys, keyTimeout(keys-time.Since(begun)))
	g.fill(g.locks, locks+lockOutlasts)
	err := g.conn.Flush()
	if err == nil {
		g.ladder = next
	}
	return err
}

// remove removes the tables of a gate, which may be nil. The end of the socket removes the keys too, but takes milliseconds.
func (g *gate) remove() {
	if g == nil {
		return
	}
	for _, set := range slices.Concat(g.keys, g.locks) {
		deleteTables(g.conn, set.Table)
	}
	go func() { _ = g.conn.CloseLasting() }()
}

func explainKernel(err error) error {
	if err == nil || errors.Is(err, os.ErrPermission) {
		return err
	}
	return fmt.Errorf("the kernel can't silence the address. It needs Linux 5.13 or later, with nftables for IP and ARP: %w", err)
}
