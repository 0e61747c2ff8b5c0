package manager

import (
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/policy/audit"
)

// readOwnHistory reads events from this node's own files. It needs no quorum.
func (n *Node) readOwnHistory(q audit.PageQuery) (audit.Page, error) {
	if q.Source == audit.FromJournal {
		lines, err := agent.ReadJournal(n.dir.path)
		return audit.ReadPage(q, 1, uint64(len(lines)), func(i uint64) []byte { return lines[i-1] }), err
	}
	first, last, load := n.seat.server.Load().Messages(kv.HistoryStream(n.opts.Cluster))
	return audit.ReadPage(q, first, last, load), nil
}
