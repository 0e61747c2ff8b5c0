package kv

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Times are stored to the millisecond, in the years that RFC 3339 can express.
var anyTime = rapid.Map(rapid.Int64Range(0, 253402300799999), func(ms int64) policy.Time { return policy.Time(ms) })

var (
	anyNode = rapid.Custom(func(t *rapid.T) node.Name {
		return node.Name(rapid.StringMatching(`[A-Za-z0-9_-]{1,8}@[a-z0-9.-]{1,12}`).Draw(t, "node"))
	})
	maybeNode = rapid.OneOf(rapid.Just(node.Name("")), anyNode)
	anySlot   = rapid.Custom(func(t *rapid.T) policy.Slot {
		return policy.Slot{
			Node:    maybeNode.Draw(t, "node"),
			Session: policy.Session(rapid.String().Draw(t, "session")),
			SRev:    policy.Revision(rapid.Uint64().Draw(t, "srev")),
			Nonce:   policy.Nonce(rapid.String().Draw(t, "nonce")),
			Epoch:   policy.Epoch(rapid.Uint64Max(uint64(policy.EpochMax)).Draw(t, "epoch")),
			Command: rapid.Bool().Draw(t, "command"),
		}
	})
	maybeSlot = rapid.OneOf(rapid.Just(policy.Slot{}), anySlot)
	anyEnded  = rapid.Custom(func(t *rapid.T) policy.EndedNode {
		return policy.EndedNode{Node: anyNode.Draw(t, "node"), At: anyTime.Draw(t, "at")}
	})
	anyApp = rapid.Custom(func(t *rapid.T) *policy.AppRecord {
		r := &policy.AppRecord{
			App:       policy.App(rapid.StringMatching(`[A-Za-z][A-Za-z0-9_@-]{0,20}`).Draw(t, "app")),
			Owner:     maybeSlot.Draw(t, "owner"),
			Phase:     rapid.SampledFrom([]policy.AppPhase{"", policy.PhaseStarting, policy.PhaseRunning}).Draw(t, "phase"),
			High:      policy.Epoch(rapid.Uint64Max(uint64(policy.EpochMax)).Draw(t, "high")),
			Next:      maybeSlot.Draw(t, "next"),
			Want:      rapid.SampledFrom([]policy.Want{policy.WantRun, policy.WantStopped}).Draw(t, "want"),
			First:     rapid.SampledFrom([]policy.First{policy.FirstNone, policy.FirstWait, policy.FirstGo}).Draw(t, "first"),
			From:      maybeNode.Draw(t, "from"),
			Pinned:    rapid.Bool().Draw(t, "pinned"),
			Spec:      rapid.String().Draw(t, "spec"),
			StartType: rapid.SampledFrom([]policy.StartType{"", policy.StartNormal, policy.StartFailover, policy.StartTakeover}).Draw(t, "kind"),
			StartFrom: maybeNode.Draw(t, "startfrom"),
			Since:     anyTime.Draw(t, "since"),
			Error:     rapid.String().Draw(t, "error"),
		}
		r.High = max(r.High, r.Owner.Epoch)
		if rapid.Bool().Draw(t, "has ended") {
			r.Ended = rapid.SliceOfN(anyEnded, 1, 3).Draw(t, "ended")
		}
		return r
	})
	anySession = rapid.Custom(func(t *rapid.T) *policy.SessionRecord {
		return &policy.SessionRecord{
			Node:      anyNode.Draw(t, "node"),
			Session:   policy.Session(rapid.String().Draw(t, "session")),
			Process:   policy.Nonce(rapid.String().Draw(t, "agent")),
			State:     rapid.SampledFrom([]policy.SessionState{policy.SessionLive, policy.SessionClosed, policy.SessionExpired, policy.SessionDead}).Draw(t, "state"),
			Host:      policy.Host{MachineID: rapid.String().Draw(t, "machine"), BootID: rapid.String().Draw(t, "boot"), PIDNamespace: rapid.Uint64().Draw(t, "pidns")},
			PID:       rapid.Int().Draw(t, "pid"),
			StartTime: rapid.Uint64().Draw(t, "start"),
			UID:       rapid.Int().Draw(t, "uid"),
			Groups:    rapid.String().Draw(t, "groups"),
			Local:     rapid.String().Draw(t, "local"),
			TTL:       policy.Duration(rapid.Int64Max(int64(policy.TTLMax)).Draw(t, "ttl")),
			Seq:       rapid.Uint64().Draw(t, "seq"),
			Since:     anyTime.Draw(t, "since"),
		}
	})
)

func TestRecordsAreDecodedAsTheyWereEncoded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var c policy.Record
		switch rapid.SampledFrom([]policy.KeyKind{policy.KeyApp, policy.KeyNode, policy.KeyPermit, policy.KeyConfig}).Draw(t, "kind") {
		case policy.KeyApp:
			r := anyApp.Draw(t, "record")
			c = policy.Record{Key: policy.AppKey(r.App), Rev: 7, App: r}
		case policy.KeyNode:
			r := anySession.Draw(t, "record")
			c = policy.Record{Key: policy.NodeKey(r.Node), Rev: 7, Node: r}
		case policy.KeyPermit:
			r := anyPermit.Draw(t, "record")
			c = policy.Record{Key: policy.PermitKey(r.App), Rev: 7, Permit: r}
		case policy.KeyConfig:
			c = policy.Record{Key: policy.ConfigKey(), Rev: 7, Config: anySpec.Draw(t, "record")}
		}
		value, err := encode(c)
		if err != nil {
			t.Fatal(err)
		}
		if got := decode(c.Key, 7, value); !reflect.DeepEqual(got, c) {
			t.Fatalf("%s\n got %+v\nwant %+v", value, got, c)
		}
	})
}

func TestRecordsPutImportantFieldsFirst(t *testing.T) {
	app := &policy.AppRecord{
		App:   "myapp",
		Owner: policy.Slot{Node: "node1@lxw", Session: "s-1", SRev: 4, Nonce: "n-1", Epoch: 12},
		Phase: policy.PhaseRunning, High: 12, Want: policy.WantRun, Since: 1767366245000,
		StartType: policy.StartNormal, Error: "a <b>",
	}
	session := &policy.SessionRecord{
		Node: "node1@lxw", Session: "s-1", Process: "a-1", State: policy.SessionLive,
		Host: policy.Host{MachineID: "m", BootID: "b", PIDNamespace: 4026531836},
		PID:  42, StartTime: 77, UID: 1000, Groups: "/run/groups", TTL: policy.Duration(3 * time.Second), Seq: 9, Since: 1767366245000,
	}
	released := *app
	released.Owner.Node, released.Phase, released.Error = "", "", ""
	released.Next = policy.Slot{Node: "node2@lxw", Session: "s-2", SRev: 5, Command: true}
	tests := []struct {
		cell policy.Record
		want string
	}{
		{
			policy.Record{Key: policy.AppKey("myapp"), App: app},
			`{"owner":"node1@lxw","epoch":12,"session":"s-1","phase":"running","want":"run","next":null,"since":"2026-01-02T15:04:05.000Z","app":"myapp","v":1,` +
				`"nonce":"n-1","srev":4,"high":12,"first":"","from":"","pinned":false,"start_type":"normal","start_from":"","error":"a <b>"}`,
		},
		{
			policy.Record{Key: policy.AppKey("myapp"), App: &released},
			`{"owner":"","epoch":12,"session":"s-1","phase":"","want":"run","next":{"node":"node2@lxw","session":"s-2","srev":5,"command":true},"since":"2026-01-02T15:04:05.000Z","app":"myapp","v":1,` +
				`"nonce":"n-1","srev":4,"high":12,"first":"","from":"","pinned":false,"start_type":"normal","start_from":"","error":""}`,
		},
		{
			policy.Record{Key: policy.NodeKey("node1@lxw"), Node: session},
			`{"name":"node1@lxw","session":"s-1","state":"live","since":"2026-01-02T15:04:05.000Z","v":1,"seq":9,"ttl":"3s","agent":"a-1","pid":42,"start_time":77,"uid":1000,"groups":"/run/groups",` +
				`"host":{"machine_id":"m","boot_id":"b","pid_namespace":4026531836}}`,
		},
	}
	for _, tt := range tests {
		got, err := encode(tt.cell)
		if err != nil || string(got) != tt.want {
			t.Errorf("%s: %v\n got %s\nwant %s", tt.cell.Key, err, got, tt.want)
		}
	}
}

func TestInvalidValuesAreDamagedRecords(t *testing.T) {
	app, session := policy.AppKey("app"), policy.NodeKey("n1@h")
	tests := []struct {
		key    policy.Key
		value  string
		reason string // empty if the value is valid
	}{
		{app, ``, "not a record"},
		{app, `garbage`, "not a record"},
		{app, `null`, "no version"},
		{app, `[]`, "not a record"},
		{app, `{}`, "no version"},
		{app, `{"v":0,"app":"app","want":"run"}`, "no version"},
		{app, `{"v":-1,"app":"app","want":"run"}`, "no version"},
		{app, `{"v":"1","app":"app","want":"run"}`, "not a record"},
		{app, `{"v":1,"app":"app","want":"run"}`, ""},
		{app, `{"v":1,"app":"app","want":"run","added later":{"a":[1]}}`, ""},
		{app, `{"v":1,"app":"app","want":"run","since":"yesterday"}`, ""},
		{app, `{"v":1,"app":"app","want":"run","since":17}`, ""},
		{app, `{"v":1,"app":"app","want":"run","phase":"running"} x`, "not a record"},
		{app, `{"v":1,"app":"other","want":"run"}`, `ownership record of "other" under the key of "app"`},
		{app, `{"v":1,"name":"n1@h","state":"live"}`, `ownership record of "" under the key of "app"`},
		{app, `{"v":1,"app":"app"}`, "does not say whether the app should run"},
		{app, `{"v":1,"app":"app","want":"run","high":7,"epoch":2000000000000000}`, "epoch 2000000000000000 is impossibly high"},
		{app, `{"v":1,"app":"app","want":"run","high":18446744073709551615}`, "epoch 18446744073709551615 is impossibly high"},
		{app, `{"v":1,"app":"app","want":"run","epoch":-1}`, "not an ownership record"},
		{app, `{"v":1,"app":"app","want":"run","epoch":1.5}`, "not an ownership record"},
		{app, `{"v":1,"app":"app","want":"run","owner":"nobody"}`, `"nobody" is not a node name`},
		{app, `{"v":1,"app":"app","want":"run","next":{"node":"x"}}`, `"x" is not a node name`},
		{app, `{"v":1,"app":"app","want":"run","next":{"node":"@h"}}`, `"@h" is not a node name`},
		{session, `{"v":1,"name":"n1@h","state":"live","ttl":"3s"}`, ""},
		{session, `{"v":1,"name":"n2@h","state":"live","ttl":"3s"}`, `session record of "n2@h" under the key of "n1@h"`},
		{session, `{"v":1,"name":"n1@h","ttl":"3s"}`, "a session without a state"},
		{session, `{"v":1,"name":"n1@h","state":"live","ttl":"10m"}`, ""},
		{session, `{"v":1,"name":"n1@h","state":"live","ttl":"2000h"}`, "a lease of 2000h0m0s is impossible"},
		{session, `{"v":1,"name":"n1@h","state":"live","ttl":3}`, "not a session record"},
		{session, `{"v":1,"name":"n1@h","state":"live","ttl":"soon"}`, "not a session record"},
	}
	for _, tt := range tests {
		c := decode(tt.key, 5, []byte(tt.value))
		if c.Key != tt.key || c.Rev != 5 {
			t.Errorf("%s: key %s, revision %d", tt.value, c.Key, c.Rev)
		}
		if !strings.Contains(c.Damaged, tt.reason) || (c.Damaged == "") != (tt.reason == "") {
			t.Errorf("%s: damaged %q, expected %q", tt.value, c.Damaged, tt.reason)
		}
		if hasRecord := c.Node != nil || c.App != nil; hasRecord == (c.Damaged != "") {
			t.Errorf("%s: damaged %q with a record: %v", tt.value, c.Damaged, hasRecord)
		}
	}
}

// A record written by a newer version is not decoded, but it is not treated as damaged.
func TestNewerRecordsAreNotDamaged(t *testing.T) {
	for value, key := range map[string]policy.Key{
		`{"v":2,"app":{},"owner":[1]}`:                   policy.AppKey("app"),
		`{"v":1,"app":"app","want":"paused"}`:            policy.AppKey("app"),
		`{"v":1,"app":"app","want":"run","first":"now"}`: policy.AppKey("app"),
		`{"v":9}`:           policy.NodeKey("n1@h"),
		`{"v":2,"nodes":1}`: policy.PermitKey("app"),
		`{"v":2,"apps":{}}`: policy.ConfigKey(),
	} {
		if got, want := decode(key, 5, []byte(value)), (policy.Record{Key: key, Rev: 5, Newer: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v", value, got)
		}
	}
}

// Fields and values from a newer version must survive when this version rewrites the record.
func TestFieldsOfANewerVersionAreKept(t *testing.T) {
	for _, tt := range []struct {
		key   policy.Key
		value string
	}{
		{policy.AppKey("a"), `{"owner":"n1@h","epoch":3,"session":"s","phase":"warming","want":"run","next":null,"since":"2026-01-02T15:04:05.000Z","app":"a","v":1,` +
			`"nonce":"n","srev":4,"high":3,"first":"","from":"","pinned":false,"start_type":"clone","start_from":"","error":"","A":{"b":[1,"<"]},"fence":"x"}`},
		{policy.NodeKey("n1@h"), `{"name":"n1@h","session":"s","state":"resting","since":"2026-01-02T15:04:05.000Z","v":1,"seq":9,"ttl":"3s","agent":"a","pid":42,"start_time":77,"uid":1000,"groups":"/run/groups",` +
			`"host":{"machine_id":"m","boot_id":"b","pid_namespace":1},"mood":"good"}`},
		{policy.PermitKey("a"), `{"app":"a","v":1,"nodes":{"n1@h":true},"by":"me"}`},
		{policy.ConfigKey(), `{"v":1,"node":"n1@h","session":"s","digest":"d","voters":["n1@h"],"apps":[` +
			`{"app":"a","timeout_ms":5,"nodes":[["n1@h"]],"takeover":"overlap","on_crash_loop":"page","rules":"regent","memory":"1G"}],` +
			`"loaded":[{"app":"b","timeout_ms":5,"nodes":[["n1@h"]],"on_crash_loop":"stop","rules":"regent","cpu":[1]}],"why":"because"}`},
	} {
		c := decode(tt.key, 1, []byte(tt.value))
		if got, err := encode(c); err != nil || string(got) != tt.value {
			t.Errorf("%s: %s %v\n got %s\nwant %s", tt.key, c.Damaged, err, got, tt.value)
		}
	}
}

func TestRecordMustMatchItsKey(t *testing.T) {
	app, session := &policy.AppRecord{App: "app"}, &policy.SessionRecord{Node: "n1@h"}
	for _, c := range []policy.Record{
		{Key: policy.AppKey("app")},
		{Key: policy.AppKey("other"), App: app},
		{Key: policy.NodeKey("n1@h"), App: app},
		{Key: policy.NodeKey("n2@h"), Node: session},
		{Key: policy.AppKey("app"), App: app, Node: session},
		{Key: policy.AppKey("app"), Damaged: "deleted"},
	} {
		if value, err := encode(c); err == nil {
			t.Errorf("%+v was encoded as %s", c, value)
		}
	}
}

func TestKeysOfRecords(t *testing.T) {
	for _, key := range []policy.Key{policy.AppKey("a"), policy.AppKey("my@app-1"), policy.NodeKey("n1@host.example"), policy.NodeKey("n@[::1]"), policy.PermitKey("my@app"), policy.ConfigKey()} {
		if got, ok := keyOf(key.String()); !ok || got != key {
			t.Errorf("keyOf(%q) = %v, %v", key.String(), got, ok)
		}
	}
	for _, key := range []string{
		"", "app", "app.", "node.", "node.n1", "app.1a", "app.a.b", "node.n1=40h.x", "config.", "config.a", "identity", "probe",
		"permit", "permit.", "permit.1a", "app.=4", "app.=41", "x.a", "App.a",
	} {
		if got, ok := keyOf(key); ok {
			t.Errorf("keyOf(%q) = %v, which is no cell", key, got)
		}
	}
}

// FuzzDecode checks that every value either decodes to a record or is reported as damaged, and that a
// record survives re-encoding.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		``, `{}`, `{"v":1}`, `{"v":1,"app":"app","want":"run"}`, `{"v":1,"name":"n1@h","state":"live","ttl":"3s"}`,
		`{"v":1,"app":"app","nodes":{"n1@h":false,"n2@h":true}}`,
		`{"v":1,"node":"n1@h","session":"s","digest":"d","applied":true,"voters":["n1@h"],"apps":[{"app":"a","timeout_ms":null,"nodes":[["n1@h"],["n2@h","n3@h"]],"takeover":"never","full_start":true,"start_phases":[{"name":"init","args":"1"}]}],"loaded":[{"app":"b","timeout_ms":5,"nodes":[["n1@h"]],"takeover":"exclusive"}]}`,
		`{"v":1,"app":"app","want":"run","next":{"node":"n2@h"},"ended":[{"node":"n","at":"x"}]}`,
		`{"v":1,"app":"app","want":"run","Want":"run","é":1,"":{"b":2,"b":[3]},"added later":"<"}`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, key := range []policy.Key{policy.AppKey("app"), policy.NodeKey("n1@h"), policy.PermitKey("app"), policy.ConfigKey()} {
			c := decode(key, 1, []byte(value))
			if c.Damaged != "" || c.Newer {
				continue
			}
			again, err := encode(c)
			if err != nil {
				t.Fatalf("read but can't be written: %v", err)
			}
			if got := decode(key, 1, again); !reflect.DeepEqual(got, c) {
				t.Fatalf("changed when written back:\n%+v\n%+v", c, got)
			}
		}
	})
}

func TestLastDuplicateJSONKeyWins(t *testing.T) {
	got := decode(policy.AppKey("a"), 1, []byte(`{"v":1,"app":"a","want":"run","owner":null,"owner":"n1@h","next":null,"next":{"node":"n2@h"}}`))
	if got.App == nil || got.App.Owner.Node != "n1@h" || got.App.Next.Node != "n2@h" {
		t.Errorf("got %+v, damaged: %q", got.App, got.Damaged)
	}
}

func TestPermitWithoutNodesHasAnEmptyObject(t *testing.T) {
	value, err := encode(policy.Record{Key: policy.PermitKey("a"), Permit: &policy.PermitRecord{App: "a"}})
	if err != nil || !strings.Contains(string(value), `"nodes":{}`) {
		t.Errorf("got %s, %v", value, err)
	}
}

func TestOnlyASpecWithAGroupStopsOlderNodes(t *testing.T) {
	t.Parallel()
	for _, group := range [][]policy.App{nil, {"address", "web"}} {
		spec := policy.Spec{App: "web", Groups: [][]node.Name{{"a@h"}}, Together: group}
		value, err := encode(policy.Record{Key: policy.ConfigKey(), Config: &policy.SpecRecord{Node: "a@h", Specs: []policy.Spec{spec}}})
		if stops := checkVersion(value) != nil; err != nil || stops != (group != nil) {
			t.Errorf("%s: stops older nodes = %v, error = %v", value, stops, err)
		}
		if got := decode(policy.ConfigKey(), 1, value); got.Config == nil || got.Config.Extra != "" || len(got.Config.Specs[0].Together) != len(group) {
			t.Errorf("%s is read as %+v", value, got)
		}
		later := `{"v":3` + string(value[len(`{"v":1`):])
		if !decode(policy.ConfigKey(), 1, []byte(later)).Newer {
			t.Errorf("%s does not count as newer", later)
		}
	}
}

func TestOnlyABlockedAppStopsOlderNodes(t *testing.T) {
	t.Parallel()
	for note, want := range map[policy.Unclean]bool{
		{}:                                     false,
		{Node: "a@h", Epoch: 3, Error: "busy"}: false,
		{Node: "a@h", Epoch: 2, Error: "busy", Blocks: true}: false,
		{Node: "a@h", Epoch: 3, Error: "busy", Blocks: true}: true,
		{Node: "a@h", Epoch: 3, Disk: "0a1b2", Blocks: true}: true,
	} {
		rec := policy.Record{Key: policy.AppKey("a"), Rev: 1, App: &policy.AppRecord{App: "a", Want: policy.WantRun, High: 3, Owner: policy.Slot{Epoch: 3}, Unclean: note}}
		value, err := encode(rec)
		if stops := checkVersion(value) != nil; err != nil || stops != want {
			t.Errorf("%s: stops older nodes = %v, error = %v", value, stops, err)
		}
		if got := decode(rec.Key, 1, value); !reflect.DeepEqual(got, rec) {
			t.Errorf("%s is read as %+v", value, got)
		}
	}
}
