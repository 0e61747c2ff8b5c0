package kv

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// FuzzEvent checks that a history message is either decoded as a valid event or skipped. The event's
// sequence number must come from the stream, not from the message body.
func FuzzEvent(f *testing.F) {
	for _, text := range []string{
		`{"schema":1,"time":"2026-01-02T03:04:05Z","seq":7,"type":"claimed","app":"a","node":"n@h","from":"m@h","epoch":3}`,
		`{"schema":2,"type":"x","epoch":-1}`, `{"schema":0,"type":"x"}`, `{}`, `[]`, ``,
	} {
		f.Add(uint64(12), text)
	}
	f.Fuzz(func(t *testing.T, seq uint64, text string) {
		msg := message{Seq: policy.Revision(seq), Data: []byte(text)}
		for _, filter := range []EventFilter{{}, {App: "a"}, {Node: "n@h"}} {
			if e, ok := filter.event(msg); ok && (e.Schema < 1 || e.Type == "" || e.Seq != seq || !filter.Match(e)) {
				t.Errorf("%q: %+v", text, e)
			}
		}
	})
}

// FuzzRepublished checks that the key of a republished message is taken only from headers that the
// stream added.
func FuzzRepublished(f *testing.F) {
	f.Add("$KV.regent_c.app.a", "5", "KV_regent_c", "")
	f.Add("$KV.regent_c.", "0", "KV_regent_c", "PURGE")
	f.Add("", "", "", "")
	f.Fuzz(func(t *testing.T, subject, seq, stream, op string) {
		s := newStore(nil, Options{Cluster: "c", Node: "n"})
		m := nats.NewMsg("x")
		m.Header[jetstream.SubjectHeader] = []string{"$KV.other.app.b", subject}
		m.Header[jetstream.SequenceHeader] = []string{"1", seq}
		m.Header[jetstream.StreamHeader] = []string{stream}
		m.Header.Set("KV-Operation", op)
		got, ok := s.parseRepublished(m)
		key, rev := s.Key(got.Subject), got.Seq
		if ok && (rev == 0 || stream != s.Stream() || !strings.HasPrefix(subject, s.prefix)) {
			t.Errorf("%q %q %q: %q at %d", subject, seq, stream, key, rev)
		}
		k, isRecord := keyOf(key)
		if !isRecord {
			return
		}
		if c := got.record(k); c.Key != k || c.Rev != rev || c.Damaged == "" && rev > 0 {
			t.Errorf("nothing was read as %+v", c)
		}
		if k.String() != key {
			t.Errorf("%q is the key of %v, whose key is %q", key, k, k)
		}
	})
}

// FuzzReply checks that decoding a JetStream reply either succeeds or returns a non-empty error.
func FuzzReply(f *testing.F) {
	for _, text := range []string{`{"error":{"code":400,"err_code":10071,"description":"x"}}`, `{"stream":"s","seq":4}`, `{"error":{}}`, `{"error":7}`, ``} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var ack struct {
			Seq policy.Revision `json:"seq"`
		}
		if err := decodeReply([]byte(text), &ack); err != nil && err.Error() == "" {
			t.Error("an error without words")
		}
	})
}
