package kv

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy"
)

// For any current record and any backup, a restore never lowers an epoch and never takes an app away
// from its owner.
func TestRestoreNeverLowersAnEpoch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		old, now := drawApp(t, "backup"), policy.Record{Key: policy.AppKey("a"), Rev: 7}
		switch rapid.IntRange(0, 3).Draw(t, "record") {
		case 0:
			now.Rev = 0
		case 1:
			now.Damaged = "deleted"
		default:
			now.App = drawApp(t, "record")
		}
		next, r := mergeApp(now, old)
		switch {
		case now.Damaged != "" && r.Changed:
			t.Fatalf("a damaged record was replaced: %+v", r)
		case now.Damaged != "" && r.Warning == "":
			t.Fatal("no warning about a damaged record")
		case !r.Changed && now.App == nil && now.Damaged == "":
			t.Fatalf("nothing was restored: %+v", r)
		case !r.Changed:
			return
		}
		if highestEpoch(next.App) < highestEpoch(old) || now.App != nil && highestEpoch(next.App) < highestEpoch(now.App) {
			t.Fatalf("the highest epoch is %d after the restore of %d over %v", highestEpoch(next.App), highestEpoch(old), now.App)
		}
		if now.App == nil && !next.App.Owner.Empty() {
			t.Fatalf("a restored record names an owner: %+v", next.App.Owner)
		}
		if now.App != nil {
			kept := *next.App
			kept.High = now.App.High
			if kept.Owner != now.App.Owner || kept.Next != now.App.Next || kept.Phase != now.App.Phase || kept.Want != now.App.Want {
				t.Fatalf("more than the epoch was changed: %+v, before %+v", next.App, now.App)
			}
		}
		if value, err := encode(policy.Record{Key: now.Key, App: next.App}); err != nil || decode(now.Key, 8, value).App == nil {
			t.Fatalf("what is restored can't be stored: %v", err)
		}
	})
}

func drawApp(t *rapid.T, name string) *policy.AppRecord {
	epoch := func(what string) policy.Epoch {
		return policy.Epoch(rapid.Uint64Range(0, 20).Draw(t, name+" "+what))
	}
	r := &policy.AppRecord{App: "a", High: epoch("high"), Want: policy.WantRun, First: policy.FirstNone}
	r.Owner.Epoch, r.Owner.Nonce = epoch("owner"), "n"
	if rapid.Bool().Draw(t, name+" runs") {
		r.Owner.Node, r.Owner.Session, r.Phase = "n1@h", "s", policy.PhaseRunning
	}
	if rapid.Bool().Draw(t, name+" next") {
		r.Next = policy.Slot{Node: "n2@h", Session: "s2", Nonce: "m", Epoch: epoch("next")}
	}
	return r
}

// Restore skips a record with an impossible epoch, and warns.
func TestRestoreSkipsAnImpossibleEpoch(t *testing.T) {
	for _, now := range []policy.Record{{}, {Rev: 7, App: &policy.AppRecord{App: "a", High: 3}}} {
		_, r := mergeApp(now, &policy.AppRecord{App: "a", High: policy.EpochMax})
		if r.Changed || r.Warning == "" {
			t.Errorf("over %+v: %+v", now.App, r)
		}
	}
}

// Restore warns about an instance that runs with a lower epoch than the backup's.
func TestRestoreWarnsOfInstanceWithLowerEpoch(t *testing.T) {
	now := policy.Record{Key: policy.AppKey("a"), Rev: 7, App: &policy.AppRecord{App: "a", High: 1, Owner: policy.Slot{Node: "n1@h", Epoch: 1}}}
	_, r := mergeApp(now, &policy.AppRecord{App: "a", High: 12})
	if !r.Changed || !strings.Contains(r.Warning, "runs on n1@h with epoch 1, but the backup has epoch 12") {
		t.Errorf("%+v", r)
	}
}

// Restore starts no app, and replaces only older orders.
func TestRestoreKeepsTheLaterOrder(t *testing.T) {
	order := func(verb policy.OrderVerb, serial int64) []byte {
		o := &policy.Order{Verb: verb, Name: "a", Node: "n1@h", ID: "x", At: 1, Serial: serial}
		value, err := encode(policy.Record{Key: o.Key(), Order: o})
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	for _, tt := range []struct {
		now    message
		backup []byte
		want   string
	}{
		{message{}, order(policy.OrderStart, 2), "run: regent start a"},
		{message{}, order(policy.OrderStop, 2), "written: a was stopped"},
		{message{Seq: 7, Data: order(policy.OrderStart, 1)}, order(policy.OrderStop, 2), "written: a was stopped"},
		{message{Seq: 7, Data: order(policy.OrderStart, 3)}, order(policy.OrderStop, 2), "has this record already"},
		{message{Seq: 7, Data: order(policy.OrderStop, 2)}, order(policy.OrderStop, 2), "has this record already"},
		{message{}, []byte("{"), "unusable"},
	} {
		_, r, err := newStore(nil, Options{}).merge(tt.now, Entry{Key: "run.a", Revision: 1, Value: tt.backup})
		if err != nil || !strings.Contains(r.What, tt.want) || r.Changed != strings.HasPrefix(tt.want, "written") {
			t.Errorf("%s over %s: %+v, %v", tt.backup, tt.now.Data, r, err)
		}
	}
}

func TestRestoredNameIsFreeAndSkipsEpochs(t *testing.T) {
	value, r, err := newStore(nil, Options{}).merge(message{}, Entry{Key: nameKey("db"), Value: []byte(`{"name":"db","pid":"p","node":"n1@h","epoch":3,"v":1}`)})
	var n GlobalName
	if err != nil || !r.Changed || json.Unmarshal(value, &n) != nil || n.Name != "db" || n.Node != "" || n.Epoch != 3+policy.RestoreGap {
		t.Errorf("%s, %+v, %v", value, r, err)
	}
}
