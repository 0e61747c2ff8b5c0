package doctor

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/port"
)

func TestWrongWallClockGivesAWarning(t *testing.T) {
	for ahead, want := range map[time.Duration]Result{time.Second: OK, -time.Second: OK, time.Hour: Warning, -2 * time.Minute: Warning} {
		if last := checkWallClock(ahead); last.Result != want || want == Warning && last.Hint == "" {
			t.Errorf("%v: %+v", ahead, last)
		}
	}
}

// A missing data directory passes the check if it can be created. A regular file at that path fails.
// The check leaves no files behind.
func TestDataDirMayBeMissingButNotAFile(t *testing.T) {
	dir := t.TempDir()
	if c := DataDir(filepath.Join(dir, "not", "yet")); c.Result != OK && c.Result != Warning {
		t.Errorf("%+v", c)
	}
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, filepath.Join(file, "below")} {
		if c := DataDir(path); c.Result != Failed || c.Hint == "" {
			t.Errorf("%s: %+v", path, c)
		}
	}
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 1 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func load(t *testing.T, text string) *config.Config {
	t.Helper()
	c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// results returns the results of all checks with this name.
func results(checks []Check, name string) (all []Result) {
	for _, c := range checks {
		if c.Name == name {
			all = append(all, c.Result)
		}
	}
	return all
}

func TestConfigCheckFindsBadVotersNameAndLease(t *testing.T) {
	two := load(t, "distributed:\n  - {app: a, nodes: [n1@h, n2@h]}\n")
	checks := Config(two, "n9@h", false, nil)
	for name, want := range map[string]Result{"configuration": OK, "lease": OK, "voters": Failed, "name": Warning} {
		if got := results(checks, name); len(got) != 1 || got[0] != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
	if got := results(Config(two, "n1@h", true, nil), "voters"); got != nil {
		t.Errorf("voters with an external NATS: %v", got)
	}
	short := load(t, "lease: 500ms\ndistributed:\n  - {app: a, nodes: [n1@h]}\n")
	if got := results(Config(short, "", false, nil), "lease"); got[0] != Failed {
		t.Errorf("a short lease: %v", got)
	}
	short = load(t, "lease: 1s\ndistributed:\n  - {app: a, nodes: [n1@h]}\n")
	if got := results(Config(short, "", false, nil), "lease"); got[0] != Warning {
		t.Errorf("a short lease that can't act: %v", got)
	}
}

// The node's own ports must be free. The ports of other nodes should answer.
func TestOwnPortsMustBeFreeAndOthersAnswer(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	busy, idle := taken.Addr().String(), port.Addrs(t, 1)[0]
	for _, c := range []struct {
		self node.Name
		here bool
		addr string
		want Result
	}{
		{"n1@h", false, busy, Failed}, {"n1@h", false, idle, OK}, {"n1@h", true, busy, OK}, {"n2@h", false, busy, OK}, {"n2@h", false, idle, Warning},
	} {
		got := Ports(t.Context(), []config.Address{{Node: "n1@h", Client: c.addr, Cluster: c.addr}}, []node.Name{"n1@h"}, c.self, c.here)
		if len(got) != 1 || got[0].Result != c.want || c.want != OK && got[0].Hint == "" {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}

func TestDoctorNamesAppThatRunsNowhere(t *testing.T) {
	for state, result := range map[status.AppState]Result{status.AppWaiting: Failed, status.AppFailingOver: Warning, status.AppFailed: Failed, status.AppStopped: OK} {
		checks := Cluster(&status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{{Name: "n1@a", State: status.NodeUp}}, Apps: []status.App{{
			Name: "web", State: state, Cause: status.CauseNobody, Nodes: [][]node.Name{{"n1@a"}},
			Candidates: []status.Candidate{{Node: "n1@a", Standing: status.StandingUndefined}},
		}}})
		const want = "should run, but runs nowhere: no node of the list can run web now (n1@a: its configuration has no command for the app"
		if last := checks[len(checks)-1]; last.Result != result || result != OK && !strings.HasPrefix(last.Detail, want) {
			t.Errorf("%s: %+v", state, last)
		}
	}
}

// A voter's copy of the store is complete only if the voter itself reports so. It is not enough that
// the status shows the voter as up.
func TestCopyIsCompleteOnlyIfItsVoterSaysSo(t *testing.T) {
	own := &status.Document{Quorum: status.Quorum{OK: true, Mode: status.Embedded}, Nodes: []status.Node{{Name: "dead@a", State: status.NodeUp}}}
	ask := func(_ context.Context, n node.Name) (*status.Document, error) {
		switch n {
		case "dead@a":
			return nil, context.DeadlineExceeded
		case "late@a":
			return &status.Document{Quorum: status.Quorum{Behind: "catching up"}}, nil
		}
		return own, nil
	}
	for want, voters := range map[string][]node.Name{
		"ok every voter has a complete replica of the records":            {"good@a"},
		"warning incomplete: dead@a does not answer; late@a: catching up": {"late@a", "good@a", "dead@a"},
		"warning incomplete: dead@a does not answer":                      nil,
	} {
		if got := Copies(t.Context(), own, voters, ask); len(got) != 1 || string(got[0].Result)+" "+got[0].Detail != want {
			t.Errorf("%v: %+v, want %s", voters, got, want)
		}
	}
	if got := Copies(t.Context(), &status.Document{Quorum: status.Quorum{Mode: status.External}}, nil, nil); len(got) != 0 {
		t.Errorf("an external NATS: %+v", got)
	}
}

func TestReportIsOKUnlessACheckFailed(t *testing.T) {
	for want, checks := range map[bool][]Check{true: {ok("a", ""), warning("b", "", ""), skipped("c", "")}, false: {ok("a", ""), failed("b", "", "")}} {
		if r := NewReport(checks); r.OK != want || r.Schema != 1 {
			t.Errorf("%+v", r)
		}
	}
}

func TestVersionsAreNamedWithTheirNodes(t *testing.T) {
	got := Cluster(&status.Document{Quorum: status.Quorum{OK: true}, Nodes: []status.Node{
		{Name: "a@h", State: status.NodeUp, Version: "v2"}, {Name: "b@h", State: status.NodeUp, Version: "v1"}, {Name: "c@h", State: status.NodeDown, Version: "v0"},
	}})
	if got[len(got)-1].Detail != "the nodes run 2 different versions: v1 on b@h; v2 on a@h" {
		t.Errorf("%+v", got)
	}
}

// An older node refuses the field examine. That is no failure.
func TestOlderNodeIsSkipped(t *testing.T) {
	call := func(_ context.Context, n node.Name, _ service.Request, _ any) error {
		if n == "old@h" {
			return service.Errorf(service.CodeBadRequest, `unknown field "examine"`)
		}
		return service.ErrNoNode
	}
	got := Machines(&status.Document{}, Examine(t.Context(), call, []node.Name{"old@h", "dead@h"}))
	if len(got) != 2 || got[0].Result != Skipped || got[1].Result != Warning || got[1].Detail != "dead@h is down" {
		t.Errorf("%+v", got)
	}
}

func TestManyAppsWithoutAQuorumGetOneLine(t *testing.T) {
	d := &status.Document{Apps: slices.Repeat([]status.App{{Name: "web", State: status.AppBlocked, Cause: status.CauseStore}}, 100)}
	if checks := Cluster(d); len(results(checks, "app web")) > 0 || !strings.Contains(fmt.Sprint(checks), "100 apps should run") {
		t.Errorf("%d checks, the first is %+v", len(checks), checks[0])
	}
}
