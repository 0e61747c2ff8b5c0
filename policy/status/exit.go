package status

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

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

// publicPhrases matches the parts of a Reason that regent itself has worded.
var publicPhrases = regexp.MustCompile(`crash loop|never ready|start_timeout|health check failed|out of memory|: it went to the background|` +
	`ended after [\d.hm]{1,12} ?m?s( with status \d{1,3}| by signal \d{1,2}| with(out)? an error)?`)

// PublicReason returns a short Reason for readers without a login. It omits everything that may contain a
// secret: the output of the app and of its checks, errors, and paths.
func (e *Exit) PublicReason() string {
	sentence, _, _ := strings.Cut(e.Reason, "; last lines: ")
	phrases := publicPhrases.FindAllString(sentence, 4)
	for i, phrase := range phrases {
		phrases[i] = strings.TrimPrefix(phrase, ": ")
	}
	return cmp.Or(strings.Join(phrases, ": "), "failed")
}
