package policy

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy/node"
)

func TestParseApp(t *testing.T) {
	for _, ok := range []string{"myapp", "A", "a1_b@c-d", strings.Repeat("x", 128)} {
		if a, err := ParseApp(ok); err != nil || string(a) != ok {
			t.Errorf("%q: %v", ok, err)
		}
	}
	for _, bad := range []string{"", "1a", "_a", "a.b", "a b", "aé", "a\x00", "a*", strings.Repeat("x", 129)} {
		if _, err := ParseApp(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

var spec = Spec{App: "myapp", Groups: [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}, {"n4@h"}}, Takeover: Exclusive}

func TestPriorityFollowsTheNodeList(t *testing.T) {
	for n, want := range map[node.Name]int{"n1@h": 0, "n2@h": 1, "n3@h": 1, "n4@h": 2, "x@h": 3} {
		if got, listed := spec.Priority(n); got != want || listed != (n != "x@h") {
			t.Errorf("%s: %d, listed %t", n, got, listed)
		}
	}
	if !spec.Better("n1@h", "n2@h") || spec.Better("n2@h", "n3@h") || spec.Better("n3@h", "n2@h") || !spec.Better("n4@h", "x@h") {
		t.Error("Better is not the order of the list with equals in a tuple (A-38)")
	}
}

// Specs with different meanings must have different canonical texts. Otherwise nodes could choose
// different owners without noticing.
func TestCanonicalShowsEveryDifference(t *testing.T) {
	seen := map[string]string{spec.Canonical(): "the spec itself"}
	for what, change := range map[string]func(*Spec){
		"timeout":    func(s *Spec) { s.Timeout = Timeout(time.Second) },
		"infinity":   func(s *Spec) { s.Timeout = Infinite },
		"order":      func(s *Spec) { s.Groups = [][]node.Name{{"n2@h", "n3@h"}, {"n1@h"}, {"n4@h"}} },
		"grouping":   func(s *Spec) { s.Groups = [][]node.Name{{"n1@h"}, {"n2@h"}, {"n3@h"}, {"n4@h"}} },
		"takeover":   func(s *Spec) { s.Takeover = Never },
		"start type": func(s *Spec) { s.FullStart = true },
		"crash loop": func(s *Spec) { s.OnCrashLoop = CrashStop },
		"rules":      func(s *Spec) { s.Rules = ErlangRules },
		"phases":     func(s *Spec) { s.StartPhases = []Phase{{Name: "init"}} },
		"a part":     func(s *Spec) { s.StartPhases = []Phase{{Name: "init"}, {Name: "init", Of: "db"}} },
		"its name":   func(s *Spec) { s.StartPhases = []Phase{{Name: "init"}, {Name: "db:init"}} },
	} {
		other := spec
		change(&other)
		if before, twice := seen[other.Canonical()]; twice {
			t.Errorf("%s looks like %s", what, before)
		}
		seen[other.Canonical()] = what
	}
}

// A session has ended only if the node's record says so, or contains another session at a higher
// revision. A missing record proves nothing.
func TestOnlyTheRecordProvesThatASessionEnded(t *testing.T) {
	s := Slot{Node: "n1@h", Session: "u", SRev: 10}
	cell := func(rev Revision, session Session, state SessionState) Record {
		return Record{Rev: rev, Node: &SessionRecord{Node: "n1@h", Session: session, State: state}}
	}
	for _, tt := range []struct {
		name string
		slot Slot
		cell Record
		want bool
	}{
		{"live", s, cell(12, "u", SessionLive), false},
		{"a state of a newer version", s, cell(12, "u", "resting"), false},
		{"only a newer version may read it", s, Record{Rev: 99, Newer: true}, false},
		{"expired", s, cell(12, "u", SessionExpired), true},
		{"closed", s, cell(12, "u", SessionClosed), true},
		{"dead", s, cell(12, "u", SessionDead), true},
		{"another session, later", s, cell(11, "v", SessionLive), true},
		{"another session, at that revision", s, cell(10, "v", SessionLive), false},
		{"an older session, not live, seen late", s, cell(9, "v", SessionExpired), false},
		{"absent", s, Record{}, false},
		{"damaged", s, Record{Rev: 99, Damaged: "garbage"}, false},
		{"another node's cell", Slot{Node: "n2@h", Session: "u", SRev: 1}, cell(12, "u", SessionDead), false},
		{"nobody", Slot{}, cell(12, "u", SessionDead), false},
	} {
		if got := tt.slot.Ended(tt.cell); got != tt.want {
			t.Errorf("%s: %t", tt.name, got)
		}
	}
}

// With a lease of 3 s, a node kills its apps 2.69 s after the last renewal. That limits how long a
// store outage the apps survive.
func TestFenceLeavesTimeForAStoreOutage(t *testing.T) {
	for _, tt := range []struct {
		ttl, outage, fence, left time.Duration
	}{
		{EmbeddedTTL, EmbeddedKVOutage, 2690 * time.Millisecond, 1390 * time.Millisecond},
		{ExternalTTL, ExternalKVOutage, 19660 * time.Millisecond, 10990 * time.Millisecond},
	} {
		l := NewLease(tt.ttl, tt.outage)
		if err := l.Validate(); err != nil {
			t.Errorf("%v: %v", tt.ttl, err)
		}
		if f := l.Fence(); (f - tt.fence).Abs() > 10*time.Millisecond {
			t.Errorf("%v: fence %v, want about %v", tt.ttl, f, tt.fence)
		}
		if left := l.Fence() - l.Renew - 2*l.Request; (left - tt.left).Abs() > 10*time.Millisecond {
			t.Errorf("%v: %v left for an outage, want about %v", tt.ttl, left, tt.left)
		}
	}
	if err := NewLease(TTLMax+1, EmbeddedKVOutage).Validate(); err == nil {
		t.Error("a lease above TTLMax was accepted")
	}
	if err := NewLease(2*time.Second, EmbeddedKVOutage).Validate(); err == nil || !strings.Contains(err.Error(), "kv_outage") {
		t.Errorf("2 s: %v, want a refusal that names kv_outage", err)
	}
}

// The owner's processes are gone before another node may expire its session, even at the largest allowed
// clock drift.
func TestFenceIsSafeAtMaximumClockDrift(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ttl := time.Duration(rapid.Int64Range(int64(time.Second), int64(time.Hour)).Draw(t, "ttl"))
		l := NewLease(ttl, 0)
		slow := float64(l.Fence()+l.Kill+l.Late) / (1 - 0.001) // the owner's clock is slow, so it kills its apps later
		fast := float64(ttl) / (1 + 0.001)                     // the other node's clock is fast
		if slow > fast+float64(l.Kill+l.Late)*0.003 {
			t.Fatalf("ttl %v: gone after %v, expired after %v", ttl, time.Duration(slow), time.Duration(fast))
		}
	})
}

func TestKeysEscapeAppAndNodeNames(t *testing.T) {
	if k := AppKey("my@app").String(); k != "app.my=40app" {
		t.Error(k)
	}
	if k := NodeKey("node1@lxw").String(); k != "node.node1=40lxw" {
		t.Error(k)
	}
}

func TestParseRestartType(t *testing.T) {
	for _, r := range []RestartType{Permanent, Transient, Temporary} {
		if got, err := ParseRestartType(string(r)); err != nil || got != r {
			t.Errorf("%s: %v", r, err)
		}
	}
	if _, err := ParseRestartType("forever"); err == nil {
		t.Error("forever is accepted")
	}
	if !slices.IsSorted([]Outcome{OutcomeUnknown, OutcomeOK, OutcomeRefused}) || OutcomeUnknown.String() != "unknown" {
		t.Error("the zero outcome must be unknown")
	}
}

// Changing one node's permission leaves the other entries unchanged. A node without an entry uses its
// configured permission (B-15).
func TestPermitRecord(t *testing.T) {
	var none *PermitRecord
	if _, said := none.Of("n1@h"); said {
		t.Error("no record says something")
	}
	a := (&PermitRecord{App: "a"}).With("n2@h", true)
	b := a.With("n1@h", false).With("n2@h", false)
	for n, want := range map[node.Name][2]bool{"n1@h": {false, true}, "n2@h": {false, true}, "n3@h": {false, false}} {
		if permitted, said := b.Of(n); permitted != want[0] || said != want[1] {
			t.Errorf("%s: %t, %t", n, permitted, said)
		}
	}
	if permitted, said := a.Of("n2@h"); !permitted || !said || len(a.Nodes) != 1 {
		t.Errorf("With changed its receiver: %+v", a)
	}
}

// A spec loaded at run time overrides the spec from the configuration files.
func TestLoadedSpecOverridesConfiguredSpec(t *testing.T) {
	s := func(a App, t time.Duration) Spec { return Spec{App: a, Timeout: Timeout(t)} }
	r := SpecRecord{Specs: []Spec{s("a", 1), s("c", 1)}, Loaded: []Spec{s("b", 2), s("c", 2)}}
	var got []string
	for _, e := range r.Effective() {
		got = append(got, string(e.App)+e.Timeout.String())
		if one := r.Spec(e.App); one == nil || one.Timeout != e.Timeout {
			t.Errorf("%s: %v", e.App, one)
		}
	}
	if want := []string{"a1ns", "b2ns", "c2ns"}; !slices.Equal(got, want) || r.Specs[1].Timeout != 1 || r.Spec("d") != nil {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestSpecPrintsAsAnErlangTerm(t *testing.T) {
	if got := spec.Term(); got != "{myapp,0,[n1@h,{n2@h,n3@h},n4@h]}" {
		t.Error(got)
	}
	if got := (&Spec{App: "a", Timeout: Infinite, Groups: [][]node.Name{{"n@h"}}}).Term(); got != "{a,infinity,[n@h]}" {
		t.Error(got)
	}
}

// An unset new field of Spec must change neither the digest nor the spec's version. Nodes of different
// releases compare the digest, and records store the version.
func TestDigestIsStableAcrossVersions(t *testing.T) {
	specs := []Spec{
		{App: "a", Timeout: Infinite, Groups: [][]node.Name{{"n1@h"}}, Takeover: Never, OnCrashLoop: CrashStop, Rules: ErlangRules},
		{App: "b", Timeout: Timeout(5500 * time.Millisecond), Groups: [][]node.Name{{"n1@h"}, {"n3@h", "n2@h"}}, Takeover: Exclusive, FullStart: true,
			StartPhases: []Phase{{Name: "init"}, {Name: "go", Args: `[1]`, Of: "db"}}, OnCrashLoop: CrashNextNode, Rules: RegentRules, Extra: `{"added":1}`},
	}
	if got, want := Digest("default", []node.Name{"n2@h", "n1@h"}, specs), "57e4fe5df3ff465dbff8daa1f277b78e"; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	for i, want := range []string{"54b987a48de18dca", "dbc1f0d9eb8c6a7a"} {
		if got := specs[i].Version(); got != want {
			t.Errorf("version of %s: %s, want %s", specs[i].Canonical(), got, want)
		}
	}
}

// If nodes treated their own write as damaged, they would repair the record endlessly.
func TestSpecWithRoundedTimeoutIsNotDamaged(t *testing.T) {
	own := SpecRecord{Specs: []Spec{{App: "a", Timeout: Timeout(1500 * time.Microsecond), Groups: [][]node.Name{{"n@h"}}}}}
	specs, err := readBack(own.Specs...)
	if err != nil {
		t.Fatal(err)
	}
	stored := SpecRecord{Digest: Digest("c", nil, own.Specs), Specs: specs}
	if stored.DamagedCopyOf(&own, "c") {
		t.Error("the stored form counts as damaged")
	}
	if specs[0].Timeout = Infinite; !stored.DamagedCopyOf(&own, "c") {
		t.Error("another timeout does not count as damage")
	}
}

func TestUnreadableTimeBecomesUnknown(t *testing.T) {
	for _, text := range []string{`"yesterday"`, `12`, `""`, `null`} {
		at := Time(1)
		if err := json.Unmarshal([]byte(text), &at); err != nil || at != 0 || !at.UTC().IsZero() {
			t.Errorf("%s was read as %v, %v", text, at, err)
		}
	}
}

func TestManyCommandsGetTimeToBeKilled(t *testing.T) {
	for _, ttl := range []time.Duration{EmbeddedTTL, 10 * time.Second} {
		l := NewLease(ttl, EmbeddedKVOutage)
		if many := l.WithApps(200); (l.WithApps(20) == l) != (ttl == EmbeddedTTL) || many.Kill <= l.Kill || many.Validate() != nil {
			t.Errorf("lease %v: %+v with 200 commands: %v", ttl, many, many.Validate())
		}
	}
}
