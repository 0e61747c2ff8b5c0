package bus

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

func fullBeat() machine.Heartbeat {
	return machine.Heartbeat{
		Node: "node1@lxw", Process: "5f0c1ad2-7f5a-4c5e-9a52-0d8c6c1f5f01", Session: "9d2e77aa-1a3b-4d0f-8d8e-3f2c6a1b2c3d",
		N: 17, Phase: machine.PhaseUp, Hidden: true, Full: true,
		Digest: "sha256-3b1f", Files: "sha256-77aa", Spec: 41, Version: "1.0.0", Since: 1767366245123,
		Apps: []machine.AppHeartbeat{
			{App: "copied", Round: appdata.Round{ID: 9, Last: true}, LosesData: true, Rechecks: true, Data: appdata.Report{State: appdata.Fit, Copy: appdata.CopyReport{
				Every: 60e9, Made: 1767366245123, Failure: appdata.Full, Error: "no room", Instant: true, Blur: "no pause", Pause: 80e6,
				Database: appdata.Database{Kind: "SQLite", Path: "/srv/a/db"}, Aside: "/srv/a.set-aside",
			}}},
			{App: "crashed", Crashes: machine.CrashReport{Last: status.Exit{Time: 1767366245123, Status: 1, Reason: "ended"}, Down: true, Restarts: 2}},
			{App: "data", Data: appdata.Report{State: appdata.Unfit, Problem: "/srv/a is old", IsCopy: true, Lag: 2e9, Since: 3, Start: 4, Age: 5e9, Blank: 1}},
			{App: "failed", Started: true, Type: policy.Permanent, Unable: status.StandingFailed, Retry: true, Lacks: true, Error: "exit status 1: \"no\" <disk>", Fault: fault.CrashLoop, Epoch: 3},
			{App: "frozen", Epoch: 5, Ending: true, Frozen: true, Survival: status.Survival{PauseMS: 1500, Killed: "has a mount", HeadStartMS: 3000, Yields: true}},
			{App: "local", Started: true, Type: policy.Temporary, Running: true},
			{App: "runs", Started: true, Type: policy.Temporary, Epoch: 8, Run: 7, Given: 6, Ending: true, Stuck: 4242, Began: 1767366245123, PID: 4241},
			{App: "said", About: machine.About{
				What:    &standby.What{Kind: standby.Unit, Name: "db.service", Addresses: []string{"10.0.0.9"}, Disks: []standby.Disk{{Device: "/dev/sdb", Path: "/srv/db"}}, Data: []string{"/srv/wal"}},
				Outside: &standby.Outside{Epoch: 7, Ports: []standby.Port{{Address: "10.0.0.9:80", Error: "no answer"}}}, Rehearses: true,
				Fingerprints: &standby.Fingerprints{{Name: "program", Sum: "5f0c1d527a3e4b86"}},
			}},
			{App: "second", Started: true, Returned: true, Stalled: true, PassedOver: true, Differs: true, Idle: true, Setback: machine.Setback{Why: "boom", Until: 1767366245123}, Failback: status.Failback{Node: "node1@lxw", At: 1767366245123, Setting: "window"}},
			{App: "shut", Unable: status.StandingDenied, Epoch: 1<<52 - 1},
			{App: "slow", Unready: true, Reach: policy.Reach{Answered: 2, Quiet: 1, Lost: 1, Down: 1, RouterAnswers: 1, RouterSilent: 1}, Condition: policy.Condition{StatusText: "loading", Healthy: true, Check: "not ready"}},
		},
		Capability: machine.Numbered,
		Monitoring: status.Monitoring{Notifier: status.Present, HTTP: status.Missing, Refusal: status.Refusal{Host: "lxw", Error: "exit status 1"}},
		Identity:   "2026-01-02T15:04:05.123456789Z/4be1", Memory: true, Vouches: true, Disk: "3f9a0c71b2de", CopyOf: "77c1e09ab3f4", Overdue: true, Answers: true, BadDisk: true, WardenFails: true, Held: []machine.HeldMove{{Pause: 7, App: "web", Text: "the return of web"}},
		Config:      &policy.Files{State: policy.FilesChanged, OtherSpec: true, Cookie: "0123456789abcdef", Hashes: map[string]string{"apps.runs": "fedcba9876543210"}},
		Waiting:     []string{"node3@lxw to come", "a quorum"},
		Remarks:     status.Remarks{{App: "runs", Kind: trouble.Killed, Text: "it was killed. Wait", Advice: "Wait", Time: 1767366245123}},
		FileSystems: []machine.FileSystem{{App: "runs", Path: "/srv/a b", UUID: "5f0c1d52-7a3e-4b86-9c41-2d6e8b0a7f13"}},
		Edition:     4, Changes: true, Direct: true, Asks: true, Rest: "yes", Short: 1e9, WhyLong: "it needs three voters", Unasked: true,
		Seq: 4711, Heard: []machine.Echo{{Process: "8b1d6a3c-2a0e-4a39-8a53-5c1f0a7d9e02", N: 12}},
	}
}

func briefBeat() machine.Heartbeat {
	return machine.Heartbeat{Node: "node1@lxw", Process: "5f0c1ad2-7f5a-4c5e-9a52-0d8c6c1f5f01", N: 18, Phase: machine.PhaseSyncing}
}

func TestHeartbeatsMatchGoldenFiles(t *testing.T) {
	for name, b := range map[string]machine.Heartbeat{"full": fullBeat(), "brief": briefBeat()} {
		data, err := encodeHeartbeat(b)
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("testdata", name+".json")
		if *rewrite {
			if err := os.WriteFile(file, append(data, '\n'), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(append(data, '\n'), want) {
			t.Errorf("%s: wrote\n%s\nwant\n%s", name, data, want)
		}
		if got, err := decodeHeartbeat(b.Node, want); err != nil || !reflect.DeepEqual(got, b) {
			t.Errorf("%s: read %+v, %v, want %+v", name, got, err, b)
		}
	}
}

// This test fails if somebody adds a field to machine.Heartbeat but not to its encoding.
func TestEveryHeartbeatFieldSurvivesEncoding(t *testing.T) {
	checkNoZero(t, "Beat", reflect.ValueOf(fullBeat()))
	var app machine.AppHeartbeat
	for _, a := range fullBeat().Apps {
		mergeFields(reflect.ValueOf(&app).Elem(), reflect.ValueOf(a))
	}
	checkNoZero(t, "AppBeat", reflect.ValueOf(app))
}

func checkNoZero(t *testing.T, name string, v reflect.Value) {
	t.Helper()
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			t.Errorf("%s.%s is not in the golden heartbeat, so nobody knows whether it is carried", name, v.Type().Field(i).Name)
		}
	}
}

func mergeFields(into, from reflect.Value) {
	for i := range from.NumField() {
		if !from.Field(i).IsZero() {
			into.Field(i).Set(from.Field(i))
		}
	}
}

func TestBriefHeartbeatsOmitDetails(t *testing.T) {
	b := fullBeat()
	b.Full, b.Changes = false, false
	data, err := encodeHeartbeat(b)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decodeHeartbeat(b.Node, data)
	want := machine.Heartbeat{Node: b.Node, Process: b.Process, Session: b.Session, N: b.N, Phase: b.Phase, Hidden: b.Hidden, Edition: b.Edition, Seq: b.Seq}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestInvalidHeartbeatsAreRefused(t *testing.T) {
	long := strings.Repeat("x", 600)
	for _, tt := range []struct {
		name, data string
		want       error
	}{
		{"empty", ``, errMalformed},
		{"not JSON", `hello`, errMalformed},
		{"null", `null`, errMalformed},
		{"no object", `[1]`, errMalformed},
		{"binary", "\x00\xff\xfe", errMalformed},
		{"cut", `{"v":1,"node":"a@b","agent":"x","phase":"up"`, errMalformed},
		{"two", `{"v":1,"node":"a@b","agent":"x","phase":"up"}{}`, errMalformed},
		{"deep", strings.Repeat(`[`, 100_000), errMalformed},
		{"no version", `{"node":"a@b","agent":"x","phase":"up"}`, errMalformed},
		{"negative version", `{"v":-1,"node":"a@b","agent":"x","phase":"up"}`, errMalformed},
		{"identity of another type", `{"v":2,"node":{"name":"a"},"agent":"x","n":1}`, errMalformed},
		{"bad node", `{"v":1,"node":"ab","agent":"x","phase":"up"}`, errMalformed},
		{"other node", `{"v":1,"node":"c@b","agent":"x","phase":"up"}`, errForeign},
		{"no agent", `{"v":1,"node":"a@b","phase":"up"}`, errMalformed},
		{"long agent", `{"v":1,"node":"a@b","agent":"` + long + `","phase":"up"}`, errMalformed},
		{"escape in agent", `{"v":1,"node":"a@b","agent":"\u001b[2J","phase":"up"}`, errMalformed},
		{"session is no text", `{"v":1,"node":"a@b","agent":"x","session":7,"phase":"up"}`, errMalformed},
		{"unprintable session", `{"v":1,"node":"a@b","agent":"x","session":"é","phase":"up"}`, errMalformed},
		{"negative count", `{"v":1,"node":"a@b","agent":"x","phase":"up","n":-1}`, errMalformed},
		{"huge count", `{"v":1,"node":"a@b","agent":"x","phase":"up","n":1e99}`, errMalformed},
		{"huge", `{"v":1,"pad":"` + strings.Repeat("x", heartbeatSizeMax) + `"}`, errTooLarge},
	} {
		if b, err := decodeHeartbeat("a@b", []byte(tt.data)); !errors.Is(err, tt.want) || !reflect.ValueOf(b).IsZero() {
			t.Errorf("%s: %+v, %v, want %v", tt.name, b, err, tt.want)
		}
	}
}

// A heartbeat from a newer version or an attacker has unreadable fields. The other fields are still used.
func TestUnreadableHeartbeatFieldsAreSkipped(t *testing.T) {
	long := strings.Repeat("x", 600)
	up := machine.Heartbeat{Node: "a@b", Process: "x", N: 1, Phase: machine.PhaseUp, Full: true}
	with := func(change func(*machine.Heartbeat)) machine.Heartbeat {
		b := up
		change(&b)
		return b
	}
	app := func(a machine.AppHeartbeat) machine.Heartbeat {
		return with(func(b *machine.Heartbeat) { b.Apps = []machine.AppHeartbeat{a} })
	}
	closing := with(func(b *machine.Heartbeat) { b.Phase = machine.PhaseClosing })
	for _, tt := range []struct {
		name, said string
		want       machine.Heartbeat
	}{
		{"a newer version", `"v":2`, up},
		{"a new field", `"mood":{"good":true}`, up},
		{"a new phase", `"phase":"draining"`, closing},
		{"no phase", `"phase":""`, closing},
		{"another type of phase", `"phase":3`, up},
		{"another type", `"seq":"many","digest":7,"version":"2"`, with(func(b *machine.Heartbeat) { b.Version = "2" })},
		{"times to the microsecond", `"since":"2026-01-02T15:04:05.123456Z"`, with(func(b *machine.Heartbeat) { b.Since = 1767366245123 })},
		{"no time", `"since":"yesterday"`, up},
		{"a time before all clocks", `"since":"0000-01-01T00:00:00.000Z"`, up},
		{"a time after all clocks", `"since":"9999-12-31T23:59:59-23:00"`, up},
		{"a long digest", `"digest":"` + long + `"`, up},
		{"an escape in the version", `"version":"\u001b[2J"`, up},
		{"a long wait", `"waiting":["` + long + `"]`, with(func(b *machine.Heartbeat) { b.Waiting = []string{long[:textMax-3] + "…"} })},
		{"many waits", `"waiting":[` + strings.Repeat(`"w",`, 300) + `"w"]`, with(func(b *machine.Heartbeat) { b.Waiting = slices.Repeat([]string{"w"}, waitMax) })},
		{"echoes of nobody", `"heard":[{"n":1},{"agent":"y","n":2}]`, with(func(b *machine.Heartbeat) { b.Heard = []machine.Echo{{Process: "y", N: 2}} })},
		{"a new restart type", `"apps":[{"app":"a","started":true,"type":"eternal"}]`, app(machine.AppHeartbeat{App: "a", Started: true})},
		{"a new standing", `"apps":[{"app":"a","unable":"tired"}]`, app(machine.AppHeartbeat{App: "a", Unable: "tired"})},
		{"a long error", `"apps":[{"app":"a","error":"` + long + `"}]`, app(machine.AppHeartbeat{App: "a", Error: long[:textMax-3] + "…"})},
		{"a long problem of the data", `"apps":[{"app":"a","data":{"state":"\n","problem":"` + long + `"}}]`, app(machine.AppHeartbeat{App: "a", Data: appdata.Report{Problem: long[:textMax-3] + "…"}})},
		{"what is no app", `"apps":[{"app":"a.b"},{"app":"b"}]`, app(machine.AppHeartbeat{App: "b"})},
		{"an app twice", `"apps":[{"app":"a"},{"app":"a","started":true}]`, app(machine.AppHeartbeat{App: "a"})},
		{"an epoch without a next one", `"apps":[{"app":"a","epoch":18446744073709551615},{"app":"b"}]`, app(machine.AppHeartbeat{App: "b"})},
	} {
		got, err := decodeHeartbeat("a@b", []byte(`{"v":1,"node":"a@b","agent":"x","n":1,"phase":"up","full":true,`+tt.said+`}`))
		if err != nil || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: %+v, %v, want %+v", tt.name, got, err, tt.want)
		}
	}
}

// An app's error message can contain anything. The node must still send the heartbeat that reports the
// error.
func TestErrorTextsNeverBlockAHeartbeat(t *testing.T) {
	b := fullBeat()
	b.Apps[0].Error = "\xff" + strings.Repeat("é", 1000)
	b.Waiting = slices.Repeat([]string{strings.Repeat("w", 9999)}, 300)
	b.Since = 1 << 62
	got := roundTrip(t, b)
	if e := got.Apps[0].Error; len(e) > textMax || !strings.HasPrefix(e, "\uFFFDéé") || !strings.HasSuffix(e, "é…") {
		t.Errorf("error cut to %q", e)
	}
	if len(got.Waiting) != waitMax || got.Since != 0 {
		t.Errorf("waits for %d, since %d", len(got.Waiting), got.Since)
	}

	b.Apps = nil
	for i := range 6000 {
		b.Apps = append(b.Apps, machine.AppHeartbeat{App: appNo(i), Unable: status.StandingFailed, Error: strings.Repeat("e", 500)})
	}
	if got = roundTrip(t, b); len(got.Apps) != 6000 || got.Apps[0].Error != "" || got.Waiting != nil {
		t.Errorf("%d apps, error %q, waiting %d: want all apps without texts", len(got.Apps), got.Apps[0].Error, len(got.Waiting))
	}
}

func TestHeartbeatOfAThousandCrashingApps(t *testing.T) {
	b, reason := fullBeat(), "crash loop: "+strings.Repeat("e", 500)
	b.Apps = nil
	for i := range 1000 {
		crashes := machine.CrashReport{Last: status.Exit{Reason: reason}, Restarts: 3}
		b.Apps = append(b.Apps, machine.AppHeartbeat{App: appNo(i), Error: reason, Crashes: crashes})
	}
	data, _ := encodeHeartbeat(b)
	if a := roundTrip(t, b).Apps[999]; len(data) > heartbeatSizeMax/2 || a.Crashes.Restarts != 3 || !strings.HasPrefix(a.Error, "crash loop: ") {
		t.Errorf("%d bytes, and the last app is %+v", len(data), a)
	}
}

func roundTrip(t *testing.T, b machine.Heartbeat) machine.Heartbeat {
	t.Helper()
	data, err := encodeHeartbeat(b)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decodeHeartbeat(b.Node, data)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func appNo(i int) policy.App {
	return policy.App(fmt.Sprintf("app%05d%s", i, strings.Repeat("x", 100)))
}

func TestInvalidHeartbeatIsNotEncoded(t *testing.T) {
	for name, change := range map[string]func(*machine.Heartbeat){
		"no agent": func(b *machine.Heartbeat) { b.Process = "" },
		"bad node": func(b *machine.Heartbeat) { b.Node = "x" },
	} {
		b := fullBeat()
		change(&b)
		if _, err := encodeHeartbeat(b); !errors.Is(err, errMalformed) {
			t.Errorf("%s: %v, want errMalformed", name, err)
		}
	}
	b := fullBeat()
	b.Apps = nil
	for i := range 20_000 {
		b.Apps = append(b.Apps, machine.AppHeartbeat{App: appNo(i), Unable: status.StandingDenied})
	}
	if _, err := encodeHeartbeat(b); !errors.Is(err, errTooLarge) {
		t.Errorf("20000 apps: %v, want errTooLarge", err)
	}
}

func TestHeartbeatRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := drawBeat(t)
		data, err := encodeHeartbeat(b)
		if err != nil {
			t.Fatal(err)
		}
		got, err := decodeHeartbeat(b.Node, data)
		if err != nil || !reflect.DeepEqual(got, b) {
			t.Fatalf("%s\nreads as %+v, %v\nwant     %+v", data, got, err, b)
		}
	})
}

func drawBeat(t *rapid.T) machine.Heartbeat {
	id := rapid.StringMatching(`[!-~]{1,64}`)
	b := machine.Heartbeat{
		Node:    node.Name(rapid.StringMatching(`[A-Za-z0-9_-]{1,9}@[A-Za-z0-9_.:-]{1,9}`).Draw(t, "node")),
		Process: policy.Nonce(id.Draw(t, "agent")),
		Session: policy.Session(rapid.OneOf(id, rapid.Just("")).Draw(t, "session")),
		N:       rapid.Uint64().Draw(t, "n"),
		Phase:   rapid.SampledFrom([]machine.NodePhase{machine.PhaseSyncing, machine.PhaseUp, machine.PhaseClosing, machine.PhaseLeft}).Draw(t, "phase"),
		Hidden:  rapid.Bool().Draw(t, "hidden"),
		Full:    rapid.Bool().Draw(t, "full"),
	}
	if !b.Full {
		return b
	}
	b.Digest = rapid.StringMatching(`[ -~]{0,256}`).Draw(t, "digest")
	b.Spec = policy.Revision(rapid.Uint64().Draw(t, "spec"))
	b.Since = policy.Time(rapid.Int64Range(0, timeEnd-1).Draw(t, "since"))
	b.Memory, b.Vouches = rapid.Bool().Draw(t, "memory"), rapid.Bool().Draw(t, "vouches")
	names := rapid.SliceOfNDistinct(rapid.StringMatching(`[a-z][A-Za-z0-9_@-]{0,9}`), 0, 4, rapid.ID[string]).Draw(t, "apps")
	for _, name := range slices.Sorted(slices.Values(names)) {
		b.Apps = append(b.Apps, machine.AppHeartbeat{
			App: policy.App(name), Started: rapid.Bool().Draw(t, "started"), Unable: rapid.SampledFrom([]status.Standing{"", status.StandingFailed, "a word of a later version"}).Draw(t, "unable"), Retry: rapid.Bool().Draw(t, "retry"),
			Type:  rapid.SampledFrom([]policy.RestartType{"", policy.Permanent, policy.Transient, policy.Temporary}).Draw(t, "type"),
			Error: rapid.StringN(0, -1, textMax).Draw(t, "error"), Epoch: policy.Epoch(rapid.Uint64Max(uint64(policy.EpochMax)).Draw(t, "epoch")),
			Run: policy.Epoch(rapid.Uint64Max(uint64(policy.EpochMax)).Draw(t, "run")), Ending: rapid.Bool().Draw(t, "ending"),
		})
	}
	b.Seq = policy.Revision(rapid.Uint64().Draw(t, "seq"))
	for i := range rapid.IntRange(0, 3).Draw(t, "heard") {
		b.Heard = append(b.Heard, machine.Echo{Process: policy.Nonce(id.Draw(t, "heard agent")), N: uint64(i)})
	}
	return b
}

func FuzzDecode(f *testing.F) {
	for _, b := range []machine.Heartbeat{fullBeat(), briefBeat()} {
		data, err := encodeHeartbeat(b)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Add([]byte(`{"v":2,"node":"node1@lxw","agent":"x","phase":"draining","full":true,"seq":"many"}`))
	f.Add([]byte(`{"v":1,"node":"node1@lxw","agent":"x","phase":"up","full":true,"since":"0000-01-01T00:00:00.000Z"}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := decodeHeartbeat("node1@lxw", data)
		if err != nil {
			return
		}
		again, err := encodeHeartbeat(b)
		if err != nil {
			t.Fatalf("%s was read as %+v, but can't be written: %v", data, b, err)
		}
		got, err := decodeHeartbeat("node1@lxw", again)
		if err != nil || !reflect.DeepEqual(got, b) {
			t.Fatalf("%+v comes back as %+v, %v", b, got, err)
		}
		if !json.Valid(again) {
			t.Fatalf("no JSON: %s", again)
		}
	})
}

func TestReportAboutFilesArrivesWhole(t *testing.T) {
	files := &policy.Files{State: policy.FilesChanged, OtherSpec: true, NewSpec: true, Unapplied: true, Cookie: "c", Hashes: map[string]string{"apps.web": "h"}}
	missed.NoteApply(files, "apps.web", "old", 1767366245123)
	data, _ := encodeHeartbeat(machine.Heartbeat{Node: "a@h", Process: "p", Full: true, Config: files})
	if b, err := decodeHeartbeat("a@h", data); err != nil || !files.Equal(b.Config) {
		t.Errorf("%+v, %v", b.Config, err)
	}
}
