package embedded

import (
	"regexp"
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

// The system account has mappings that split subjects at a carriage return (see cred.apiMappings).
// nats-server would skip this argument as white space.

//go:linkname argumentSeparator github.com/nats-io/nats-server/v2/server.commaSeparatorRegEx
var argumentSeparator *regexp.Regexp

// hardened is false if another version of nats-server has renamed one of the variables.
var hardened bool

func init() {
	hardened = string(traceHeader) == server.MsgTraceDest && len(traceParentHeader) > 0 && argumentSeparator != nil
	traceHeader, traceParentHeader, argumentSeparator = nil, nil, regexp.MustCompile(`,[ \t]*`)
}
