package explain_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

const wall = 1_767_366_245_000 // 2026-01-02T15:04:05Z

func classic() *machine.Status {
	return &machine.Status{
		Node: "node1@lxw", Phase: machine.PhaseUp, Session: "s1", Trusted: true,
		Nodes: []status.Node{
			{Name: "node3@lxw", State: status.NodeSuspect, Session: "s3", Since: policy.Time(wall - 5000), Version: "v1"},
			{Name: "node1@lxw", State: status.NodeUp, Session: "s1", Since: policy.Time(wall - 9000), Version: "v1", Running: []policy.App{"myapp", "local"}},
			{Name: "admin@lxw", State: status.NodeUp, Hidden: true, Session: "s0", Since: policy.Time(wall)},
		},
		Apps: []status.App{
			{
				Name: "myapp", State: status.AppRunning, Node: "node1@lxw", Epoch: 12, StartType: policy.StartTakeover, From: "node2@lxw",
				Since: policy.Time(wall - 1234), TimeoutMS: new(int64(5000)),
				Nodes:     [][]node.Name{{"node1@lxw"}, {"node3@lxw", "node2@lxw"}},
				StartedOn: []node.Name{"node3@lxw", "node1@lxw"},
				Permitted: map[node.Name]bool{"node1@lxw": true, "node2@lxw": false, "node3@lxw": true},
				Cause:     status.CauseBest,
				Candidates: []status.Candidate{
					{Node: "node1@lxw", Standing: status.StandingRuns, Weight: 1},
					{Node: "node2@lxw", Standing: status.StandingUnstarted},
					{Node: "node3@lxw", Standing: status.StandingPriority},
				},
			},
			{Name: "local", State: status.AppRunning, StartType: policy.StartNormal, Permitted: map[node.Name]bool{}, StartedOn: []node.Name{"node1@lxw"}, RunningOn: []node.Name{"node1@lxw"}},
			{
				Name: "forever", State: status.AppStopped, StartType: policy.StartNormal,
				Nodes: [][]node.Name{{"node1@lxw"}}, Permitted: map[node.Name]bool{"node1@lxw": true},
			},
			{
				Name: "moving", State: status.AppFailingOver, Epoch: 3, StartType: policy.StartNormal, Since: policy.Time(wall - 2000),
				FailoverAt: policy.Time(wall + 3000), TimeoutMS: new(int64(5000)),
				Nodes: [][]node.Name{{"node2@lxw"}, {"node1@lxw"}}, StartedOn: []node.Name{"node1@lxw"},
				Permitted: map[node.Name]bool{"node1@lxw": true, "node2@lxw": true}, WaitingFor: "node2@lxw", Error: "exit status 1",
				Cause: status.CauseTimeout, Candidates: []status.Candidate{{Node: "node2@lxw", Standing: status.StandingFailed, Error: "boom"}},
			},
		},
	}
}

func running(s *machine.Status) status.Document {
	return s.Document("default", status.Quorum{OK: true, Servers: 3, Leader: "node3@lxw", Mode: status.Embedded}, []node.Name{"node2@lxw"})
}

func TestGolden(t *testing.T) {
	barrier := &machine.Status{
		Node: "node1@lxw", Phase: machine.PhaseSyncing, Missing: []node.Name{"node3@lxw"},
		Waiting: []string{"node3@lxw (not heard)"},
		Nodes:   []status.Node{{Name: "node1@lxw", State: status.NodeSyncing, Since: policy.Time(wall)}},
	}
	for _, tt := range []struct {
		name string
		doc  status.Document
	}{
		{"running", running(classic())},
		{"barrier", barrier.Document("default", status.Quorum{Servers: 3, Mode: status.Embedded}, []node.Name{"node3@lxw", "node2@lxw"})},
		{"empty", (&machine.Status{Node: "node1@lxw"}).Document("default", status.Quorum{}, nil)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := json.MarshalIndent(tt.doc, "", " ")
			if err != nil {
				t.Fatal(err)
			}
			compareGolden(t, filepath.Join("testdata", tt.name+".json"), append(got, '\n'))
		})
	}
}

func compareGolden(t *testing.T, file string, got []byte) {
	t.Helper()
	if *rewrite {
		if err := os.WriteFile(file, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got\n%s\nwant %s\n%s", got, file, want)
	}
}

func TestDocumentSurvivesAJSONRoundTrip(t *testing.T) {
	doc := running(classic())
	text, err := json.Marshal(doc)
	if err != nil {
		t.Fatal(err)
	}
	var got status.Document
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, doc) {
		t.Errorf("read back\n%+v\nwant\n%+v", got, doc)
	}
}

func TestDocumentIsADeepCopyOfTheStatus(t *testing.T) {
	s := classic()
	doc := running(s)
	doc.Apps[2].Nodes[1][0] = "changed"
	doc.Apps[2].Permitted["node1@lxw"] = false
	doc.Nodes[1].Running[0] = "changed"
	if want := classic(); !reflect.DeepEqual(s, want) {
		t.Errorf("the machine's status changed to\n%+v", s)
	}
}

// Random errors can't be compressed, and the document must fit into one message.
func TestStatusOfAThousandCrashingApps(t *testing.T) {
	long := strings.Repeat("#", 400)
	d := status.Document{Apps: []status.App{{Name: "a", Error: "a short error"}}}
	for range 1000 {
		candidates := []status.Candidate{{Error: long}, {Error: long}, {Error: long}}
		d.Apps = append(d.Apps, status.App{Name: "b", Error: long, LastExit: &status.Exit{Reason: long}, Candidates: candidates})
	}
	got := d.Complete(nil)
	text, _ := json.Marshal(got)
	if n := bytes.Count(text, []byte("#")); n > 512<<10 || got.Apps[0].Error != "a short error" || d.Apps[1].LastExit.Reason != long {
		t.Errorf("the texts have %d bytes, and the short one is %q", n, got.Apps[0].Error)
	}
}
