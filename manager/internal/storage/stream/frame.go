package stream

import "encoding/binary"

type kind byte

const (
	kindOpen  kind = iota + 1 // the payload is the name of the dialing node
	kindData                  // without a payload, it only confirms and shows that the sender lives
	kindEnd                   // the sender has closed the stream, and all its bytes are confirmed
	kindReset                 // the stream is broken
)

const (
	headerSize = 1 + 3*8
	frameMax   = 60 << 10
)

// frame is one message. Its numbers count bytes since the stream began.
type frame struct {
	kind     kind
	sent     uint64 // before this frame
	received uint64
	read     uint64 // the part of received that has left the buffer
	payload  []byte
}

func (f frame) appendTo(b []byte) []byte {
	b = append(b, byte(f.kind))
	b = binary.BigEndian.AppendUint64(b, f.sent)
	b = binary.BigEndian.AppendUint64(b, f.received)
	b = binary.BigEndian.AppendUint64(b, f.read)
	return append(b, f.payload...)
}

func parseFrame(b []byte) (frame, bool) {
	if len(b) < headerSize {
		return frame{}, false
	}
	return frame{
		kind:     kind(b[0]),
		sent:     binary.BigEndian.Uint64(b[1:]),
		received: binary.BigEndian.Uint64(b[9:]),
		read:     binary.BigEndian.Uint64(b[17:]),
		payload:  b[headerSize:],
	}, true
}
