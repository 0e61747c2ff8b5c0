package proc

import (
	"encoding/binary"
	"errors"

	"github.com/regent/regent/policy/node"
)

// version is the protocol version, and the first byte of every frame. The first fields of an opHello
// frame (version, op, conn, node) must never change, so that an older node can tell a newer one why it
// refuses to connect.
const version = 1

// op is the second byte of every frame. It says what the frame is for.
type op byte

const (
	// Control frames are about the connection. They may get lost.
	opHello   op = iota + 1 // asks for a connection
	opWelcome               // accepts a hello; number is the id of the connection
	opRefuse                // refuses a hello; text says why
	opReset                 // the connection has ended; text says why
	opProbe                 // asks whether all frames up to frame.number have arrived
	opAck                   // carries only the acknowledgement, frame.ack

	// Frames between processes are numbered from 1.
	opSend
	opCall      // answered with opReply or opFail
	opApply     // runs a function, or without a name ends a scope; answered with opReply or opFail
	opReply     // has a payload
	opFail      // reports an error in frame.failure and frame.text
	opForget    // the caller no longer waits for the answer
	opSpawn     // answered with opSpawned or opFail
	opSpawned   // frame.to is the serial of the new process
	opMonitor   // asks for an opDown when the process ends
	opDemonitor // cancels opMonitor
	opDown      // a monitored process has ended; text is the reason
	opLink      // links frame.from and frame.to
	opUnlink    // removes the link
	opExit      // an exit signal; text is the reason
	opGroup     // members join or leave a group

	opBatch // the payload is several numbered frames, each with a length prefix
)

func (o op) isControl() bool { return o < opSend }

type flags byte

const (
	flagLink      flags = 1 << iota // opSpawn: also link the new process with the sender
	flagMonitor                     // opSpawn: also monitor the new process under ref
	flagDirect                      // opExit: sent by Exit, not by the end of a linked process
	flagHidden                      // opHello, opWelcome: the sender is a hidden node
	flagKeepAlive                   // opHello, opWelcome: see stream.keepAlive
	flagLeave                       // opGroup: the members leave
	flagAllGroups                   // opGroup: forget the sender's members; the next frames list them again
	_                               // version 0.7.0 sets this one in opHello and opWelcome
)

// frame is a message between two nodes. Each op uses only some fields; the others are zero.
type frame struct {
	op     op
	conn   uint64 // id of the connection; in opHello, opWelcome and opRefuse: id of the hello
	flags  flags
	number uint64
	ack    position // how much the sender of this frame has received
	text   string

	// Only in control frames:
	node      node.Name // the sender
	runID     RunID     // of the sender
	peerRunID RunID     // of the receiver, copied from its hello

	// Only in frames between processes:
	ref     Ref
	from    uint64 // serial of the sender; 0: no process
	to      uint64 // serial of the receiver; 0: the receiver is found by name. In opSpawn and opApply: the scope
	name    string // of a process, a function or a group
	failure failure
	members []uint64
	payload Payload
}

// Sizes in bytes.
const (
	headSize   = 2 + 8 // version, op and conn
	lengthSize = 4     // before each frame in a batch
	overhead   = 128   // upper limit for a frame in a batch, without its texts, members and payload
)

// maxSize returns an upper limit for the encoded size of f.
func (f *frame) maxSize() int {
	return overhead + len(f.name) + len(f.text) + len(f.payload.Codec) + len(f.payload.Data) + binary.MaxVarintLen64*len(f.members)
}

func appendHead(b []byte, op op, conn uint64) []byte {
	return binary.BigEndian.AppendUint64(append(b, version, byte(op)), conn)
}

func appendFrame(b []byte, f *frame) []byte {
	b = appendHead(b, f.op, f.conn)
	if f.op.isControl() {
		b = appendText(b, string(f.node))
		b = append(b, byte(f.flags))
		b = appendText(b, string(f.runID))
		b = appendText(b, string(f.peerRunID))
		b = appendVarints(b, f.number, f.ack.frames, f.ack.bytes)
		return appendText(b, f.text)
	}
	b = append(b, byte(f.flags), byte(f.failure))
	b = appendVarints(b, f.number, f.ack.frames, f.ack.bytes, uint64(f.ref), f.from, f.to)
	b = appendText(b, f.name)
	b = appendText(b, f.text)
	b = appendVarints(b, uint64(len(f.members)))
	b = appendVarints(b, f.members...)
	b = appendText(b, f.payload.Codec)
	return append(b, f.payload.Data...)
}

// appendToBatch appends the encoded frame with a length prefix. It also returns the length.
func appendToBatch(b []byte, f *frame) ([]byte, int) {
	at := len(b)
	b = appendFrame(append(b, make([]byte, lengthSize)...), f)
	size := len(b) - at - lengthSize
	binary.BigEndian.PutUint32(b[at:], uint32(size))
	return b, size
}

func appendVarints(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

var (
	errBadFrame   = errors.New("unreadable frame")
	errNewerFrame = errors.New("frame of a newer version")
)

// parseFrame decodes b into f. The payload points into b. After an error, f has the fields that
// could be read.
func parseFrame(b []byte, f *frame) error {
	r := reader{rest: b}
	v := r.fixed(1)
	*f = frame{op: op(r.fixed(1)), conn: r.fixed(8)}
	switch {
	case r.bad || v == 0 || f.op == 0:
		return errBadFrame
	case v > version:
		f.node = r.node()
		return errNewerFrame
	case f.op.isControl():
		r.control(f)
	case f.op < opBatch:
		r.numbered(f)
	default:
		r.require(f.op == opBatch)
		f.payload.Data = r.rest
	}
	if r.bad {
		return errBadFrame
	}
	return nil
}

func (r *reader) control(f *frame) {
	f.node = r.node()
	f.flags = flags(r.fixed(1))
	f.runID = RunID(r.text(runIDMax))
	f.peerRunID = RunID(r.text(runIDMax))
	f.number, f.ack = r.varint(), position{r.varint(), r.varint()}
	f.text = string(r.text(reasonMax))
	r.require(len(r.rest) == 0)
	if f.op == opHello || f.op == opWelcome {
		r.require(checkRunID(f.runID) == nil)
	}
}

func (r *reader) numbered(f *frame) {
	f.flags, f.failure = flags(r.fixed(1)), failure(r.fixed(1))
	f.number, f.ack = r.varint(), position{r.varint(), r.varint()}
	r.require(f.number > 0)
	f.ref, f.from, f.to = Ref(r.varint()), r.varint(), r.varint()
	f.name = string(r.text(nameMax))
	f.text = string(r.text(reasonMax))
	for n := r.varint(); n > 0 && r.require(n <= membersMax); n-- {
		f.members = append(f.members, r.varint())
	}
	switch codec := r.text(codecNameMax); string(codec) { // the usual names need no allocation
	case CodecJSON:
		f.payload.Codec = CodecJSON
	case codecRaw:
		f.payload.Codec = codecRaw
	default:
		f.payload.Codec = string(codec)
	}
	f.payload.Data = r.rest
}

// reader decodes a frame. After the first error, the field bad is true and all methods return zero values.
type reader struct {
	rest []byte
	bad  bool
}

// require records an error if the condition is false. It reports whether there was no error so far.
func (r *reader) require(ok bool) bool {
	if !ok {
		r.bad, r.rest = true, nil
	}
	return !r.bad
}

func (r *reader) take(size uint64) (b []byte) {
	if r.require(size <= uint64(len(r.rest))) {
		b, r.rest = r.rest[:size:size], r.rest[size:]
	}
	return b
}

// fixed reads a big-endian number.
func (r *reader) fixed(size uint64) (n uint64) {
	for _, b := range r.take(size) {
		n = n<<8 | uint64(b)
	}
	return n
}

func (r *reader) varint() uint64 {
	n, size := binary.Uvarint(r.rest)
	if r.require(size > 0) {
		r.rest = r.rest[size:]
	}
	return n
}

func (r *reader) text(maxSize uint64) []byte {
	size := r.varint()
	r.require(size <= maxSize)
	return r.take(size)
}

func (r *reader) node() node.Name {
	n, err := node.Parse(string(r.text(node.MaxLen)))
	r.require(err == nil)
	return n
}
