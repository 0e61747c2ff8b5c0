package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// termKey names the present run of a server that holds the only replica. A server has a new ID in each run, but
// tells no client when the run began. So the time of this write stands in for that moment.
const termKey = "term"

type termRecord struct {
	Server candidate.Term      `json:"server"`
	First  bool                `json:"first,omitempty"` // no earlier run is known
	V      policy.VersionField `json:"v"`
}

// termReads is what shows the term.
type termReads struct {
	server string // the ID of the connection's server before the other reads
	info   *jetstream.StreamInfo
	record message // of termKey
}

// term returns the bucket's present term, or "" if the only replica is on another server than the connection. It also
// returns when the term began, by the server's clock. That time is zero if no earlier term is known.
func (s *Store) term(via stream, read termReads) (_ candidate.Term, began time.Time, _ error) {
	c, name, term := cmp.Or(read.info.Cluster, &jetstream.ClusterInfo{}), via.nc.ConnectedServerName(), candidate.Term(read.server)
	switch {
	case !s.opts.Unsynced:
		return "", began, nil
	case c.LeaderSince != nil:
		return candidate.Term(c.LeaderSince.UTC().Format(time.RFC3339Nano)), *c.LeaderSince, nil
	case len(c.Replicas) > 0:
		return "", began, ErrNoQuorum // the leader is not ready yet
	case term == "" || read.server != via.nc.ConnectedServerId():
		return "", began, ErrDisconnected
	case cmp.Or(c.Leader, name) != name:
		return "", began, nil
	}
	var r termRecord
	m := read.record
	if _ = json.Unmarshal(m.value(), &r); r.Server != term {
		r, m.Time = termRecord{Server: term, First: m.Seq == 0}, read.info.TimeStamp
		value, _ := policy.EncodeJSON(r)                                           // can't fail
		_ = via.nc.PublishMsg(s.message(termKey, value, &m.Seq, uuid.NewString())) // if this is lost, the next reader writes it
	}
	if !r.First {
		began = m.Time
	}
	return term, began, nil
}

// noteTerm records a restart of the server at once, so that a later candidate need not wait.
func (s *Store) noteTerm(ctx context.Context) {
	read := termReads{server: s.records.nc.ConnectedServerId()}
	var noInfo, noRecord error
	read.info, noInfo = s.records.info(ctx, "")
	if read.record, noRecord = s.records.last(ctx, s.prefix+termKey); noInfo == nil && noRecord == nil {
		_, _, _ = s.term(s.records, read)
	}
}
