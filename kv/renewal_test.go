package kv

import (
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy"
)

func renewed(t *testing.T, seq uint64) string {
	r := &policy.SessionRecord{Node: "n1@h", Session: `,"seq":9,`, State: policy.SessionLive, Seq: seq}
	value, err := encode(policy.Record{Key: policy.NodeKey(r.Node), Node: r})
	if err != nil {
		t.Fatal(err)
	}
	return string(value)
}

func TestRenewalsAreReadLikeAnyOtherValue(t *testing.T) {
	changed := func(seq uint64, old, text string) string { return strings.Replace(renewed(t, seq), old, text, 1) }
	for name, values := range map[string][]string{
		"in a row":                   {renewed(t, 8), renewed(t, 9), renewed(t, 10), renewed(t, 11)},
		"gap and repeat":             {renewed(t, 8), renewed(t, 10), renewed(t, 10), renewed(t, 9)},
		"highest seq":                {renewed(t, math.MaxUint64), renewed(t, 0)},
		"another state":              {renewed(t, 8), changed(9, `"live"`, `"dead"`), renewed(t, 10)},
		"damaged":                    {renewed(t, 8), "{", "", renewed(t, 9)},
		"newer":                      {renewed(t, 8), changed(9, `"v":1`, `"v":99`), changed(10, `"v":1`, `"v":99`)},
		"a field of a newer version": {renewed(t, 8), changed(9, `}}`, `},"x":{"seq":9}}`), changed(10, `}}`, `},"x":{"seq":9}}`)},
		"seq stands twice":           {changed(8, `"pid"`, `"seq":8,"pid"`), changed(9, `"pid"`, `"seq":8,"pid"`)},
		"seq in an object":           {changed(8, `{`, `{"x":{"a":1,"seq":8,"b":1},`), changed(8, `{`, `{"x":{"a":1,"seq":9,"b":1},`)},
	} {
		r, key := renewals{}, policy.NodeKey("n1@h")
		var got, want []policy.Record
		for i, value := range values {
			m := message{Seq: policy.Revision(i + 1), Data: []byte(value)}
			got, want = append(got, r.record(key, m)), append(want, m.record(key))
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, want)
		}
	}
}

func TestDeleteMarkerIsNoRenewal(t *testing.T) {
	r, key := renewals{}, policy.NodeKey("n1@h")
	r.record(key, message{Seq: 1, Data: []byte(renewed(t, 1))})
	if got := r.record(key, message{Seq: 2, Data: []byte(renewed(t, 2)), header: nats.Header{"KV-Operation": {"DEL"}}}); got.Node != nil || got.Damaged == "" {
		t.Errorf("got %+v", got)
	}
}

func TestRenewalIsNotDecoded(t *testing.T) {
	r, key := renewals{}, policy.NodeKey("n1@h")
	r.record(key, message{Seq: 1, Data: []byte(renewed(t, 1))})
	for seq := uint64(2); seq < 12; seq++ {
		next := r[key]
		next.record.PID = 4711 // the value has another one
		r[key] = next
		if got := r.record(key, message{Seq: policy.Revision(seq), Data: []byte(renewed(t, seq))}); got.Node.PID != 4711 || got.Node.Seq != seq {
			t.Fatalf("renewal %d: got %+v", seq, got.Node)
		}
	}
}
