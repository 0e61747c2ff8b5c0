package kv

import (
	"bytes"
	"strconv"

	"github.com/regent/regent/policy"
)

// renewals spares a watch most of its decoding. Every node reads every renewal of every node, and a renewal differs
// from the previous value of its key only in seq.
type renewals map[policy.Key]renewal

// renewal is the value that a session's next renewal will have, and the record in that value. The record has no
// pointers, so its copies share nothing.
type renewal struct {
	value  []byte
	record policy.SessionRecord
}

// record returns the same as m.record(key).
func (r renewals) record(key policy.Key, m message) policy.Record {
	next, expected := r[key]
	delete(r, key)
	rec := policy.Record{Key: key, Rev: m.Seq}
	if expected && bytes.Equal(next.value, m.value()) {
		rec.Node = new(next.record)
	} else if rec = m.record(key); rec.Node == nil {
		return rec
	} else if usual, _ := encode(rec); !bytes.Equal(usual, m.Data) { // in another form, the first seq may not be the one that counts
		return rec
	}
	next.record = *rec.Node
	next.record.Seq++
	next.value = bytes.Replace(m.Data, seqField(rec.Node.Seq), seqField(next.record.Seq), 1)
	r[key] = next
	return rec
}

func seqField(seq uint64) []byte { return []byte(`,"seq":` + strconv.FormatUint(seq, 10) + ",") }
