package audit

import (
	"encoding/json"

	"github.com/regent/regent/policy/node"
)

// Source names one of a node's own files with events. A node can read them without a quorum.
type Source string

// The sources of events.
const (
	FromCopy    Source = "copy"    // a voter's own copy of the history
	FromJournal Source = "journal" // the node's events that the store may not have yet
)

// PageQuery asks a node for the newest events of a source.
type PageQuery struct {
	Source Source `json:"source"`
	Before uint64 `json:"before,omitempty"` // from the previous Page; 0: begin with the newest event
}

// Page is the answer to a PageQuery.
type Page struct {
	Events []Event `json:"events"`           // newest first
	Before uint64  `json:"before,omitempty"` // asks for the next page; 0: there is no older event
}

// pageMax keeps a Page well below the size of a NATS message, in bytes.
const pageMax = 256 << 10

// ReadPage answers a query from the entries first to last of a source. load returns one entry as JSON.
// Entries that can't be read are left out: the numbers of the other events show the gap.
func ReadPage(q PageQuery, first, last uint64, load func(i uint64) []byte) Page {
	if q.Before != 0 {
		last = min(last, q.Before-1)
	}
	page := Page{Events: []Event{}}
	for i, size := last, 0; i >= max(first, 1); i-- {
		if size > pageMax {
			page.Before = i + 1
			break
		}
		var e Event
		text := load(i)
		if size += len(text); json.Unmarshal(text, &e) == nil && e.Type != "" {
			if q.Source == FromCopy {
				e.Seq = i
			}
			page.Events = append(page.Events, e)
		}
	}
	return page
}

// Missing says what a history may lack that was read from the nodes' own files.
type Missing struct {
	Text  string      `json:"text"`
	Nodes []node.Name `json:"nodes"` // the nodes whose files could not be read
}
