package proc

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Names of the built-in functions and of the built-in process.
const (
	FunctionEcho  = "echo"      // returns its argument
	FunctionNode  = "node"      // returns the node's name
	FunctionNames = "functions" // returns the names of the node's functions
	functionInbox = "inbox"     // returns the messages sent to the process "inbox", oldest first
	inboxName     = "inbox"
)

// InboxEntry is one of the messages that functionInbox returns.
type InboxEntry struct {
	From  *PID            `json:"from"` // nil: the sender is not a process
	Value json.RawMessage `json:"value"`
}

// Limits of the inbox. All its messages must fit into one answer.
const (
	inboxMessages = 1000
	inboxBytes    = 256 << 10
)

// addBuiltIns needs no lock, because no other goroutine has the System yet.
func (s *System) addBuiltIns() {
	s.functions = map[string]function{
		FunctionEcho: {run: func(_ context.Context, _ *Self, args Payload) (any, error) { return args, nil }},
		FunctionNode: {run: func(context.Context, *Self, Payload) (any, error) { return s.Node(), nil }},
		FunctionNames: {run: func(context.Context, *Self, Payload) (any, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			return slices.Sorted(maps.Keys(s.functions)), nil
		}},
		functionInbox: {run: func(ctx context.Context, self *Self, _ Payload) (any, error) {
			return Call[Payload](ctx, self, Name{Name: inboxName}, "read")
		}},
	}
	inbox := function{Server(runInbox), Mailbox{Messages: inboxMessages, Bytes: 1 << 20, Full: FullDropOld}}
	_ = s.start(inbox, Payload{}, returnAddress{}).Register(inboxName) // the name is still free
}

// runInbox stores the latest messages until the node ends.
func runInbox(ctx context.Context, self *Self) error {
	var kept []InboxEntry
	size := 0
	for {
		m, err := self.Receive(ctx)
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *Request:
			m.Reply(append([]InboxEntry{}, kept...))
		case Msg:
			e := entryOf(m)
			kept, size = append(kept, e), size+len(e.Value)
			for len(kept) > inboxMessages || size > inboxBytes && len(kept) > 1 {
				size -= len(kept[0].Value)
				kept = kept[1:]
			}
		}
	}
}

// entryOf converts a message to JSON. Payloads that are not JSON become a JSON string.
func entryOf(m Msg) InboxEntry {
	e := InboxEntry{Value: m.Data}
	if !m.From.IsZero() {
		e.From = new(m.From)
	}
	if m.Codec != CodecJSON || !json.Valid(m.Data) {
		e.Value, _ = json.Marshal(string(m.Data)) // text can always be encoded
	}
	if len(e.Value) > inboxBytes {
		e.Value, _ = json.Marshal(fmt.Sprintf("(%d bytes)", len(m.Data))) // text can always be encoded
	}
	return e
}
