package main

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

var rewriteVerify = flag.Bool("rewrite", false, "write the golden files anew")

// told is a builder for the event history of two nodes on one host.
type told struct {
	events []audit.Event
	n      map[node.Name]uint64
}

func (s *told) by(n node.Name, at time.Duration, e audit.Event) {
	s.n[n]++
	e.Schema, e.Seq, e.Time = 1, uint64(len(s.events)+1), time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC).Add(at)
	e.Node, e.By, e.Process, e.N, e.Clock, e.Mono = n, n, policy.Nonce("id-"+n), s.n[n], "boot", time.Hour+at
	s.events = append(s.events, e)
}

// life adds the events of one instance of myapp: claim, start and stop.
func (s *told) life(n node.Name, epoch policy.Epoch, from, to time.Duration) {
	e := audit.Event{App: "myapp", Epoch: epoch, Session: policy.Session("session of " + n), Claim: policy.Nonce("claim of " + n)}
	e.Type, e.Op, e.Sent = audit.Claimed, string(machine.OpClaim), time.Hour+from-time.Millisecond
	s.by(n, from, e)
	e.Type, e.Op, e.Sent, e.Run = audit.AppStarting, "", 0, 1
	s.by(n, from+time.Millisecond, e)
	e.Type = audit.AppStopped
	s.by(n, to, e)
}

func judged(events []audit.Event, records []policy.Record) audit.Report {
	return audit.Check(events, records, audit.Options{Skew: skewDefault})
}

func TestVerifyOutputMatchesGoldenFiles(t *testing.T) {
	clean := &told{n: map[node.Name]uint64{}}
	clean.life("node1@lxw", 1, 0, time.Second)
	clean.life("node2@lxw", 2, 2*time.Second, 3*time.Second)
	broken := &told{n: map[node.Name]uint64{}}
	broken.life("node1@lxw", 1, 0, 5*time.Second)
	broken.life("node2@lxw", 2, 2*time.Second, 9*time.Second)
	broken.events = slices.DeleteFunc(broken.events, func(e audit.Event) bool { return e.Seq == 4 })
	record := func(rev policy.Revision, high policy.Epoch) policy.Record {
		return policy.Record{Key: policy.AppKey("myapp"), Rev: rev, App: &policy.AppRecord{
			App: "myapp", High: high, Owner: policy.Slot{Node: "node1@lxw", Session: "s", Nonce: policy.Nonce(rune('a' + rev)), Epoch: high},
		}}
	}
	for name, v := range map[string]audit.Report{
		"clean":   judged(clean.events, []policy.Record{record(1, 1), record(2, 2)}),
		"broken":  judged(append(clean.events, audit.Event{Seq: 7, Time: clean.events[5].Time, Type: audit.DoubleOwner, App: "myapp", Detail: "seen"}), []policy.Record{record(1, 2), record(2, 1)}),
		"missing": judged(broken.events, nil),
		"empty":   judged(nil, nil),
	} {
		for form, asJSON := range map[string]bool{"txt": false, "json": true} {
			var out bytes.Buffer
			if doc, text := verifyResult("default", skewDefault, v, nil); !asJSON {
				out.WriteString(text)
			} else if err := printJSON(&out, doc); err != nil {
				t.Fatal(err)
			}
			golden(t, filepath.Join("testdata", "verify", name+"."+form), out.Bytes())
		}
	}
}

func golden(t *testing.T, path string, got []byte) {
	t.Helper()
	if *rewriteVerify {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s: printed\n%s\nwant\n%s", path, got, want)
	}
}
