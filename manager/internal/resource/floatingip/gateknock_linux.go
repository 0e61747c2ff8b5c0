package floatingip

// How does the node renew a gate without changing the ruleset? Each change would write audit records, and make a running
// nft begin again. So the node knocks: it sends a packet to the loopback interface, and a rule restarts the timeout.
//
//   - The timeout of a rule is fixed. So there is a ladder of rules, and the knock names its rung.
//   - A knock has a secret, which only those can read who may change the ruleset anyway.
//   - The rule leaves a receipt. Without one, the node changes the ruleset after all. That replaces the secret, so a knock
//     that is still on its way can't open the gate later.

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"net"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

const (
	rungMin, rungUsual, rungMax = 6, 16, 18

	loopback   = 1 // the index of that interface, in each network namespace
	receiptMax = 20 * time.Millisecond
)

// The offsets in a knock. It begins with a header.
const (
	secretAt  = 40
	receiptAt = secretAt + 16
	rungAt    = receiptAt + 4
	addressAt = rungAt + 4
	knockSize = addressAt + 16
)

// doors says how a knock reaches the tables of each family. IP protocol 253 is for private use.
var doors = map[nftables.TableFamily]struct {
	etherType uint16
	header    []byte
}{
	nftables.TableFamilyIPv4: {unix.ETH_P_IP, []byte{0x45, 0, 0, knockSize, 0, 0, 0, 0, 1, 253, 0xba, 0xff - knockSize, 127, 0, 0, 1, 127, 0, 0, 1}},
	nftables.TableFamilyIPv6: {unix.ETH_P_IPV6, slices.Concat([]byte{0x60, 0, 0, 0, 0, knockSize - 40, 253, 1}, net.IPv6loopback, net.IPv6loopback)},
	nftables.TableFamilyARP:  {unix.ETH_P_ARP, []byte{0, unix.ARPHRD_ETHER, 8, 0, 6, 4}},
}

// ladder describes the rules that wait for knocks. Rung n stands for a deadline in n steps.
type ladder struct {
	step   time.Duration // 0: there are no rules
	secret [receiptAt - secretAt]byte
}

// next returns a ladder with a new secret. It fits the longest time so far, which is that after a punctual renewal.
// A time below all rungs begins anew, because the lease may have become a short one.
func (l ladder) next(left time.Duration) ladder {
	if left < rungMin*l.step {
		l.step = 0
	}
	l.step = max(l.step, left/rungUsual, 10*time.Millisecond)
	_, _ = rand.Read(l.secret[:])
	return l
}

// rung rounds a time down, and reports whether the ladder covers it.
func (l ladder) rung(left time.Duration) (byte, bool) {
	if left < rungMin*l.step || left >= l.top() {
		return 0, false
	}
	return byte(left / l.step), true
}

func (l ladder) top() time.Duration { return (rungMax + 1) * l.step }

func receiptsOf(t *nftables.Table) *nftables.Set {
	return &nftables.Set{Table: t, Name: "receipts", KeyType: nftables.TypeMark, HasTimeout: true}
}

func knockChains(t *nftables.Table) (door, rungs *nftables.Chain) {
	return &nftables.Chain{Table: t, Name: "knock"}, &nftables.Chain{Table: t, Name: "renew"}
}

// addDoor prepares the table of a set for knocks. They pass the tables in reverse order, so the key never outlasts the lock.
func (g *gate) addDoor(set *nftables.Set, order nftables.ChainPriority) {
	receipts := receiptsOf(set.Table)
	receipts.ID = set.ID << 8
	_ = g.conn.AddSet(receipts, nil)
	door, rungs := knockChains(set.Table)
	door.Type, door.Hooknum, door.Priority = nftables.ChainTypeFilter, nftables.ChainHookPrerouting, new(-501-order) // for ARP, that hook is input
	g.conn.AddChain(door)
	g.conn.AddChain(rungs)
}

func loadBytes(offset, size uint32) expr.Any {
	return &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: size}
}

func equals(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }

// restart restarts the timeout of the address in a set, and then leaves the receipt.
func restart(set *nftables.Set, timeout time.Duration) []expr.Any {
	return []expr.Any{
		loadBytes(addressAt, set.KeyType.Bytes), &expr.Dynset{SrcRegKey: 1, SetName: set.Name, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: timeout},
		loadBytes(receiptAt, rungAt-receiptAt), &expr.Dynset{SrcRegKey: 1, SetName: receiptsOf(set.Table).Name, Operation: unix.NFT_DYNSET_OP_UPDATE, Timeout: time.Second},
	}
}

// writeLadder replaces the rules for knocks.
func (g *gate) writeLadder(l ladder) {
	for _, set := range slices.Concat(g.locks, g.keys) {
		add := func(c *nftables.Chain, rule ...expr.Any) {
			g.conn.AddRule(&nftables.Rule{Table: set.Table, Chain: c, Exprs: rule})
		}
		door, rungs := knockChains(set.Table)
		g.conn.FlushChain(door)
		g.conn.FlushChain(rungs)
		add(door, &expr.Meta{Key: expr.MetaKeyIIF, Register: 1}, equals(binary.NativeEndian.AppendUint32(nil, loopback)...),
			loadBytes(secretAt, receiptAt-secretAt), equals(l.secret[:]...), &expr.Verdict{Kind: expr.VerdictJump, Chain: rungs.Name})
		if slices.Contains(g.locks, set) {
			add(rungs, restart(set, l.top()+lockOutlasts)...)
			continue
		}
		for n := byte(rungMin); n <= rungMax; n++ {
			add(rungs, append([]expr.Any{loadBytes(rungAt, 1), equals(n)}, restart(set, keyTimeout(time.Duration(n)*l.step))...)...)
		}
		add(rungs, &expr.Verdict{Kind: expr.VerdictDrop})
	}
}

// knock reports whether all tables have taken the new deadline.
func (g *gate) knock(left time.Duration) bool {
	rung, ok := g.ladder.rung(left)
	if !ok {
		return false
	}
	packet := make([]byte, knockSize)
	receipt := packet[receiptAt:rungAt]
	_, _ = rand.Read(receipt)
	copy(packet[secretAt:], g.ladder.secret[:])
	copy(packet[addressAt:], g.ip.AsSlice())
	packet[rungAt] = rung
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer func() { go func() { _ = unix.Close(fd) }() }() // that takes milliseconds, so a lasting socket would delay the end of a killed node
	for _, key := range g.keys {
		door := doors[key.Table.Family]
		clear(packet[:secretAt])
		copy(packet, door.header)
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, door.etherType))
		if unix.Sendto(fd, packet, unix.MSG_DONTWAIT, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: loopback, Halen: 6}) != nil {
			return false
		}
	}
	return g.awaitReceipts(receipt)
}

// awaitReceipts rarely waits: the kernel handles a knock while it is sent, unless many other packets are waiting.
func (g *gate) awaitReceipts(receipt []byte) bool {
	for sent, sets := time.Now(), slices.Concat(g.locks, g.keys); len(sets) > 0; {
		switch all, err := g.conn.GetSetElements(receiptsOf(sets[0].Table)); {
		case slices.ContainsFunc(all, func(e nftables.SetElement) bool { return bytes.Equal(e.Key, receipt) }):
			sets = sets[1:]
		case err != nil || time.Since(sent) > receiptMax:
			return false
		default:
			time.Sleep(receiptMax / 10)
		}
	}
	return true
}
