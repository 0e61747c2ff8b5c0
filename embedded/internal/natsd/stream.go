package natsd

import (
	"io"
	"reflect"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server has no public API to read a follower's copy of a stream. The public list of damaged messages,
// StreamState.Lost, is not enough: followers do not report it, a restart clears it, and it lacks the messages
// of a deleted file.

//go:linkname lookupStream github.com/nats-io/nats-server/v2/server.(*Account).lookupStream
func lookupStream(*server.Account, string) (unsafe.Pointer, error)

// Store returns the server's copy of a stream, or nil.
func Store(ns *server.Server, account, stream string) server.StreamStore {
	a, err := ns.LookupAccount(account)
	if err != nil {
		return nil
	}
	found, err := lookupStream(a, stream)
	if err != nil {
		return nil
	}
	return resultOf(a.RestoreStream, found).Store()
}

// resultOf gives p the unexported type that a public method returns. So the compiler checks the calls of its methods.
func resultOf[T any](_ func(*server.StreamConfig, io.Reader) (*T, error), p unsafe.Pointer) *T {
	return (*T)(p)
}

// Body returns the body of a stored message.
func Body(m *server.StoreMsg) []byte { return field(reflect.ValueOf(m), "msg").Bytes() }
