package proc

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/regent/regent/policy/node"
)

// version is the first byte of every frame. In a hello the first fields (version, kind, connection,
// node) must stay the same in all versions, so that an older node can refuse it with a reason.
const version = 1

// kind is the second byte of every frame. It says what the frame is for.
type kind byte

const (
	// Frames about the connection. They have no number.
	kindHello   kind = iota + 1 // asks for a connection; has the RunID of the sender
	kindWelcome                 // accepts a hello
	kindRefuse                  // refuses a hello; text says why
	kindReset                   // the connection has ended; text says why
	kindProbe                   // asks whether all frames up to number have arrived
	kindAck                     // acknowledges the frames that have arrived

	// Frames between processes. They are numbered.
	kindSend
	kindCall     // like kindSend, but answered with kindReply or kindFail
	kindApply    // runs a function; answered with its result
	kindReply    // answer to a call; has a payload
	kindFail     // failed call; has fail and text
	kindForget   // the caller no longer waits for the answer
	kindSpawn    // starts a process; answered with kindSpawned or kindFail
	kindSpawned  // answer to kindSpawn; to is the serial of the new process
	kindMonitor  // asks for a kindDown when the process ends
	kindUnwatch  // cancels kindMonitor
	kindDown     // a monitored process has ended; text is the reason
	kindLink     // links from and to
	kindUnlink   // removes the link
	kindExit     // from has ended, or somebody called Exit; text is the reason
	kindGroup    // members of a group, see group.go
	kindBatch    // several numbered frames of one connection, see outbound.go
	kindLastKind // end of the list
)

func (k kind) numbered() bool { return k >= kindSend && k != kindBatch }

// flags of a frame.
type flags byte

const (
	flagLink    flags = 1 << iota // kindSpawn: also link the new process with from
	flagMonitor                   // kindSpawn: also monitor the new process under ref
	flagDirect                    // kindExit: somebody called Exit; no linked process has ended
	flagHidden                    // kindHello, kindWelcome: the sender is a hidden node
	flagTicks                     // kindHello, kindWelcome: the nodes don't hear each other's heartbeats, so both must send probes
	flagLeave                     // kindGroup: the members leave
	flagWhole                     // kindGroup: all memberships of this node follow
	flagBatches                   // kindHello, kindWelcome: the sender can read batches
)

// frame is a message between two systems. All kinds use the same struct. Fields that a kind doesn't
// use are zero.
type frame struct {
	kind  kind
	conn  uint64 // number of the connection
	flags flags

	number   uint64 // number of this frame; in a probe: of the last frame sent
	ack      uint64 // all frames up to this number have arrived
	ackBytes uint64 // size of all numbered frames up to ack

	node  node.Name // hello, welcome, refuse, reset, probe, ack: the sender
	runID RunID     // hello, welcome: RunID of the sender
	want  RunID     // welcome: RunID of the receiver, copied from its hello

	ref  uint64 // number of a call, a spawn or a monitor
	from uint64 // process of the sender; 0: none
	to   uint64 // process of the receiver; 0: use name
	name string // name of a process, a function or a group
	fail failure
	text string   // a reason
	list []uint64 // kindGroup: members

	payload Payload
}

// ErrFrame is wrapped by every error about a frame that can't be read.
var ErrFrame = errors.New("unreadable frame")

// errNewerFrame: the frame has a higher version than ours.
var errNewerFrame = fmt.Errorf("%w: newer version", ErrFrame)

// listMax is the largest number of group members in one frame.
const listMax = 4096

// appendFrame appends the encoded f to b.
func appendFrame(b []byte, f *frame) []byte {
	b = append(b, version, byte(f.kind))
	b = binary.BigEndian.AppendUint64(b, f.conn)
	if !f.kind.numbered() {
		b = appendText(b, string(f.node))
		b = append(b, byte(f.flags))
		b = appendText(b, string(f.runID))
		b = appendText(b, string(f.want))
		b = binary.AppendUvarint(b, f.number)
		b = binary.AppendUvarint(b, f.ack)
		b = binary.AppendUvarint(b, f.ackBytes)
		return appendText(b, f.text)
	}
	b = append(b, byte(f.flags), byte(f.fail))
	for _, n := range [...]uint64{f.number, f.ack, f.ackBytes, f.ref, f.from, f.to} {
		b = binary.AppendUvarint(b, n)
	}
	b = appendText(b, f.name)
	b = appendText(b, f.text)
	b = binary.AppendUvarint(b, uint64(len(f.list)))
	for _, n := range f.list {
		b = binary.AppendUvarint(b, n)
	}
	b = appendText(b, f.payload.Codec)
	return append(b, f.payload.Data...)
}

// overhead is an upper limit for the size of a frame without name, text, list and payload.
const overhead = 128

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// parseFrame decodes b into f. The payload points into b; it is not a copy. From a frame of a newer
// version parseFrame reads only kind, conn and node.
func parseFrame(b []byte, f *frame) error {
	*f = frame{}
	r := reader{b: b}
	v := r.byte()
	f.kind = kind(r.byte())
	f.conn = r.uint64()
	switch {
	case r.bad || v == 0 || f.kind == 0:
		return ErrFrame
	case v > version:
		if f.kind == kindHello {
			f.node, _ = node.Parse(r.text(node.MaxLen))
		}
		return errNewerFrame
	case f.kind >= kindBatch: // a batch can't be inside a batch
		return fmt.Errorf("%w: unknown kind %d", ErrFrame, f.kind)
	case f.kind.numbered():
		r.numbered(f)
	default:
		r.unnumbered(f)
	}
	if r.bad {
		return ErrFrame
	}
	return f.check()
}

// check refuses frames that no system sends.
func (f *frame) check() error {
	if f.kind.numbered() {
		if f.number == 0 {
			return fmt.Errorf("%w: no number", ErrFrame)
		}
		return nil
	}
	if _, err := node.Parse(string(f.node)); err != nil {
		return fmt.Errorf("%w: %w", ErrFrame, err)
	}
	if f.kind == kindHello || f.kind == kindWelcome {
		if _, err := ParseRunID(string(f.runID)); err != nil {
			return fmt.Errorf("%w: %w", ErrFrame, err)
		}
	}
	return nil
}

func (r *reader) unnumbered(f *frame) {
	f.node = node.Name(r.text(node.MaxLen))
	f.flags = flags(r.byte())
	f.runID = RunID(r.text(runIDMax))
	f.want = RunID(r.text(runIDMax))
	f.number, f.ack, f.ackBytes = r.uvarint(), r.uvarint(), r.uvarint()
	f.text = r.text(reasonMax)
	if len(r.b) > 0 {
		r.bad = true
	}
}

func (r *reader) numbered(f *frame) {
	f.flags, f.fail = flags(r.byte()), failure(r.byte())
	for _, n := range [...]*uint64{&f.number, &f.ack, &f.ackBytes, &f.ref, &f.from, &f.to} {
		*n = r.uvarint()
	}
	f.name = r.text(nameMax)
	f.text = r.text(reasonMax)
	if n := r.uvarint(); n > listMax || n > uint64(len(r.b)) {
		r.bad = true
	} else if n > 0 {
		f.list = make([]uint64, n)
		for i := range f.list {
			f.list[i] = r.uvarint()
		}
	}
	f.payload.Codec = r.codec()
	f.payload.Data = r.b
}

// reader decodes a frame. After the first error bad is true, and all methods return zero values.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) take(n uint64) []byte {
	if r.bad || n > uint64(len(r.b)) {
		r.bad, r.b = true, nil
		return nil
	}
	part := r.b[:n]
	r.b = r.b[n:]
	return part
}

func (r *reader) byte() byte {
	if b := r.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (r *reader) uint32() uint32 {
	if b := r.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (r *reader) uint64() uint64 {
	if b := r.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad, r.b = true, nil
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) text(most int) string {
	n := r.uvarint()
	if n > uint64(most) {
		r.bad = true
	}
	return string(r.take(n))
}

// codec avoids an allocation for the usual names.
func (r *reader) codec() string {
	n := r.uvarint()
	if n > codecNameMax {
		r.bad = true
	}
	switch b := r.take(n); string(b) {
	case CodecJSON:
		return CodecJSON
	case CodecRaw:
		return CodecRaw
	default:
		return string(b)
	}
}
