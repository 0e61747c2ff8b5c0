package kv_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/voters"
)

func TestRecoveryShortensOnlyLeasesWithALostWitness(t *testing.T) {
	t.Parallel()
	s := open(t, connect(t, []*server.Server{startServer(t)}))
	for n, witnesses := range map[node.Name]string{"lost@h": "d1 d2", "needs@h": "d3 d1", "other@h": "d4 d2"} {
		rec := policy.SessionRecord{Node: n, Session: "s", State: policy.SessionLive, Witnesses: witnesses, TTL: policy.Duration(83 * time.Second), Quiet: policy.Duration(3 * time.Second)}
		if _, outcome, err := s.CAS(t.Context(), policy.Write{Record: policy.Record{Key: policy.NodeKey(n), Node: &rec}, ID: uuid.NewString()}); outcome != policy.OutcomeOK {
			t.Fatal(outcome, err)
		}
	}
	lost := []node.Name{"lost@h"}
	for range 2 {
		if err := s.ShortenLeases(t.Context(), voters.Roster{Abandoned: lost, GivenUp: lost}); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := s.Entries(t.Context())
	if err != nil || len(entries) != 3 {
		t.Fatal(entries, err)
	}
	for _, e := range entries {
		var rec policy.SessionRecord
		_, err := policy.DecodeObject(e.Value, &rec)
		short := rec.Witnesses == "" && rec.TTL == policy.Duration(3*time.Second)
		if err != nil || rec.State != policy.SessionLive || short == strings.Contains(e.Key, "other") {
			t.Errorf("%s: %s, %v", e.Key, e.Value, err)
		}
	}
}
