package embedded

import (
	_ "unsafe" // for go:linkname

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server tells JetStream in a header which account has sent a request. If the client asks for
// a trace of its message, the server rewrites the headers once more. With malformed headers, that
// step removes the server's header and keeps a false one. So any client could use JetStream as any
// account (seen in 2.15.2; the code is the same in 2.15.4).
//
// nats-server has no option against tracing. It finds requests for a trace by the header names in
// these variables, so regent empties them. That holds for every NATS server in this process.

//go:linkname traceHeader github.com/nats-io/nats-server/v2/server.traceDestHdrAsBytes
var traceHeader []byte

//go:linkname traceParentHeader github.com/nats-io/nats-server/v2/server.traceParentHdrAsBytes
var traceParentHeader []byte

// tracingOff is false if another version of nats-server has renamed the variables.
var tracingOff bool

func init() {
	tracingOff = string(traceHeader) == server.MsgTraceDest && len(traceParentHeader) > 0
	traceHeader, traceParentHeader = nil, nil
}
