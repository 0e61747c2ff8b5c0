package status

import (
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Exit says how an instance has ended by itself, or has failed to start.
type Exit struct {
	Node   node.Name    `json:"node,omitempty"`
	Time   policy.Time  `json:"time"`
	Epoch  policy.Epoch `json:"epoch"`
	RanMS  int64        `json:"ran_ms"`
	Status int          `json:"status"` // after a signal, 128 plus its number; -1: it failed without a status
	Reason string       `json:"reason"` // a sentence, with the last lines of the command's output
}

// Text says when, where and how the instance has ended.
func (e *Exit) Text() string {
	return oneLine(fmt.Sprintf("last exit at %s on %s: %s", e.Time.UTC().Format("2006-01-02 15:04:05Z"), e.Node, e.Reason))
}
