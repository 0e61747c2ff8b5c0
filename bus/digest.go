package bus

import (
	"errors"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// If each node got each heartbeat and each renewal as a message, 300 nodes would need half a million messages a
// second. So only the voters get them. Each voter passes them on to its clients in a few digests a second (relay.go).
// A client unpacks the original messages (feed.go), so the protocol sees no difference but a short delay.
//
// Most heartbeats and renewals differ from the previous one of their node only in two or three numbers. A digest has only
// these numbers. Any other message is sent whole, and at once.

// digest is one message from a voter to its clients.
type digest struct {
	V     int    `json:"v"`
	N     uint64 `json:"n"` // counts the digests of this voter; after a gap, a client must get the slots again
	Items []item `json:"items"`
}

// item is one heartbeat or one change of a record.
type item struct {
	Slot    int      `json:"i,omitempty"` // not 0: the client keeps the text under this number
	Subject string   `json:"subject,omitempty"`
	Text    []byte   `json:"text,omitempty"` // see flatten
	Numbers []uint64 `json:"d,omitempty"`    // in place of Subject and Text: pairs of a number's position and its new value
}

// carried are the headers that the receiver of a change needs.
var carried = []string{jetstream.StreamHeader, jetstream.SubjectHeader, jetstream.SequenceHeader, jetstream.MarkerReasonHeader, "KV-Operation"}

// flatten returns one line for each carried header, and then the data. The stream adds its own headers last.
func flatten(msg *nats.Msg) (text []byte) {
	for _, name := range carried {
		if values := msg.Header.Values(name); len(values) > 0 {
			text = append(text, values[len(values)-1]...)
		}
		text = append(text, '\n')
	}
	return append(text, msg.Data...)
}

var errDigest = errors.New("malformed digest")

func unflatten(subject string, text []byte) (*nats.Msg, error) {
	lines, msg := strings.SplitN(string(text), "\n", len(carried)+1), &nats.Msg{Subject: subject}
	if len(lines) <= len(carried) {
		return nil, errDigest
	}
	for i, name := range carried {
		if lines[i] != "" && msg.Header == nil {
			msg.Header = nats.Header{}
		}
		if lines[i] != "" {
			msg.Header.Set(name, lines[i])
		}
	}
	msg.Data = []byte(lines[len(carried)])
	return msg, nil
}

// cutNumber splits a text at its first row of digits.
func cutNumber(text []byte) (before, digits, after []byte) {
	isDigit := func(i int) bool { return text[i] >= '0' && text[i] <= '9' }
	begin := 0
	for begin < len(text) && !isDigit(begin) {
		begin++
	}
	end := begin
	for end < len(text) && isDigit(end) {
		end++
	}
	return text[:begin], text[begin:end], text[end:]
}

const numbersMax = 3

// changedNumbers returns item.Numbers, or nil unless the texts differ in one to numbersMax numbers and in nothing else.
func changedNumbers(old, text []byte) (pairs []uint64) {
	for position := uint64(0); len(old)+len(text) > 0; position++ {
		wasBefore, was, wasAfter := cutNumber(old)
		before, digits, after := cutNumber(text)
		if string(wasBefore) != string(before) {
			return nil
		}
		if string(was) != string(digits) {
			value, err := strconv.ParseUint(string(digits), 10, 64)
			if err != nil || len(was) == 0 || strconv.FormatUint(value, 10) != string(digits) || len(pairs) == 2*numbersMax {
				return nil
			}
			pairs = append(pairs, position, value)
		}
		old, text = wasAfter, after
	}
	return pairs
}

// withNumbers is the inverse of changedNumbers.
func withNumbers(old []byte, pairs []uint64) []byte {
	text := make([]byte, 0, len(old)+numbersMax)
	for position := uint64(0); len(old) > 0 && len(pairs) > 1; position++ {
		before, digits, after := cutNumber(old)
		if text, old = append(text, before...), after; position == pairs[0] {
			text, pairs = strconv.AppendUint(text, pairs[1], 10), pairs[2:]
		} else {
			text = append(text, digits...)
		}
	}
	return append(text, old...)
}
