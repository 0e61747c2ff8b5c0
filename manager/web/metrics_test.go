package web

import (
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/frozen"
)

func threeNodes() *machine.Status {
	list := [][]node.Name{{"n1@h", "n2@h", "n3@h"}}
	return &machine.Status{
		Node: "n1@h", Session: "s", Fence: machine.Instant(12 * time.Second), ProofsIgnored: 3,
		Files: []status.FileProblem{{Kind: "broken", Nodes: []node.Name{"n2@h"}}, {Kind: "broken", Nodes: []node.Name{"n2@h"}}},
		Nodes: []status.Node{{Name: "n1@h", State: status.NodeUp}, {Name: "n2@h", State: status.NodeUp}, {Name: "n3@h", State: status.NodeDown}},
		Apps: []status.App{
			{Name: "here", State: status.AppRunning, Node: "n1@h", Epoch: 7, Nodes: list, LastExit: &status.Exit{Status: 1}, Condition: policy.Condition{Ineligible: "no mount"}},
			{Name: "there", State: status.AppRunning, Node: "n2@h", Epoch: 9, Nodes: list, Candidates: []status.Candidate{{Node: "n1@h", Standing: status.StandingOwner, LagMS: new(int64(90_000))}, {Node: "n3@h", Standing: status.StandingAbsent}}},
			{Name: "local", State: status.AppRunning, RunningOn: []node.Name{"n1@h"}, DownOn: []node.Name{"n2@h"}},
		},
	}
}

var missedBackup = status.App{Name: "backup", Job: &status.Job{Next: policy.TimeOf(time.Unix(60, 0)), Overdue: true, Trouble: job.Result{Outcome: job.Missed}}}

func source(st *machine.Status) func() Values {
	return func() Values {
		return Values{Status: st, Troubles: explain.Troubles(new(st.Document("c", status.Quorum{}, nil))), Singletons: []status.App{deadWorker}, Jobs: []status.App{missedBackup}, Used: map[string]float64{"lease": 0.1}, Now: machine.Instant(10 * time.Second), Dropped: map[string]uint64{"malformed": 1}, EventsLost: 4, EventsWaiting: 5}
	}
}

func newMetrics() *Metrics { return NewMetrics([]config.App{{Name: "a"}}, []string{"login"}) }

func TestGaugesShowTheCurrentStatus(t *testing.T) {
	want := `
# HELP regent_app_epoch The app's epoch, as this node sees it. Must never go down.
# TYPE regent_app_epoch gauge
regent_app_epoch{app="here"} 7
regent_app_epoch{app="there"} 9
# HELP regent_app_owned 1 if the app runs on this node.
# TYPE regent_app_owned gauge
regent_app_owned{app="here"} 1
regent_app_owned{app="local"} 1
regent_app_owned{app="there"} 0
# HELP regent_deadline_seconds Seconds until this node must freeze or kill its apps, unless it renews its lease; 0 without a lease.
# TYPE regent_deadline_seconds gauge
regent_deadline_seconds 2
# HELP regent_nodes Nodes that this node knows, by state.
# TYPE regent_nodes gauge
regent_nodes{state="down"} 1
regent_nodes{state="left"} 0
regent_nodes{state="suspect"} 0
regent_nodes{state="syncing"} 0
regent_nodes{state="up"} 2
# HELP regent_session 1 while this node has a valid session.
# TYPE regent_session gauge
regent_session 1
`
	if err := testutil.CollectAndCompare(valuesCollector{source(threeNodes()), &outages{}}, strings.NewReader(want), "regent_app_epoch", "regent_app_owned", "regent_deadline_seconds", "regent_nodes", "regent_session"); err != nil {
		t.Error(err)
	}
}

func TestEventsAndWritesIncrementCounters(t *testing.T) {
	m := newMetrics()
	for _, h := range []audit.Event{
		{Type: audit.DoubleOwner, App: "a"},
		{Type: audit.Claimed, App: "a", Op: string(machine.OpClaim)},
		{Type: audit.Claimed, App: "a", Op: string(machine.OpReassert)},
		{Type: audit.AppStarting, App: "a", Detail: "failover"},
		{Type: audit.Failover, App: "a"},
		{Type: audit.Fenced},
		{Type: audit.Certified, Proof: policy.ProofSameHost},
		{Type: audit.NodeDown, Proof: policy.ProofSameHost},
		{Type: audit.NodeDown, Proof: policy.ProofLease},
		{Type: audit.Config},
	} {
		m.CountEvent(h)
	}
	m.CountWardenProof()
	m.CountWrite(machine.OpRenew, policy.OutcomeOK, 3*time.Millisecond)
	m.CountWrite(machine.OpRenew, policy.OutcomeUnknown, time.Second)
	m.CountWrite(machine.OpClaim, policy.OutcomeOK, time.Second)
	m.CountCopyPause("a", 80*time.Millisecond)
	text := m.text(t, &machine.Status{})
	for _, line := range []string{
		`regent_double_owner_total{app="a"} 1`, `regent_claims_total{app="a",how="claim"} 1`, `regent_claims_total{app="a",how="reassert"} 1`,
		`regent_starts_total{app="a",kind="failover"} 1`, `regent_failovers_total{app="a"} 1`, `regent_fences_total 1`,
		`regent_certificates_total{by="lease"} 1`, `regent_certificates_total{by="same_host"} 1`, `regent_certificates_total{by="warden"} 1`,
		`regent_renewals_total{outcome="ok"} 1`, `regent_renewals_total{outcome="unknown"} 1`,
		`regent_renewal_duration_seconds_count 1`, `regent_renewal_duration_seconds_bucket{le="0.0025"} 0`, `regent_renewal_duration_seconds_bucket{le="0.005"} 1`,
		`regent_copy_pause_seconds_bucket{app="a",le="0.05"} 0`, `regent_copy_pause_seconds_bucket{app="a",le="0.1"} 1`,
		`regent_singleton_failed{app="worker"} 1`, `regent_singleton_running{app="worker"} 0`,
		`regent_job_failed{app="backup",outcome="missed"} 1`, `regent_job_failed{app="backup",outcome="failed"} 0`,
		`regent_job_overdue{app="backup"} 1`, `regent_job_next_timestamp_seconds{app="backup"} 60`,
		`regent_session 0`, `regent_deadline_seconds 0`, `regent_messages_dropped_total{reason="malformed"} 1`, `regent_events_lost_total 4`, `regent_events_waiting 5`,
	} {
		if !strings.Contains(text, line+"\n") {
			t.Errorf("not there: %s", line)
		}
	}
}

func (m *Metrics) text(t *testing.T, st *machine.Status) string {
	t.Helper()
	w := httptest.NewRecorder()
	m.handler(source(st)).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.String()
}

func TestEveryDeclaredMetricIsExported(t *testing.T) {
	m := newMetrics()
	for _, typ := range []audit.EventType{audit.DoubleOwner, audit.Claimed, audit.AppStarting, audit.AppStartFailed, audit.AppStopped, audit.AppExited, audit.Failover, audit.Takeover} {
		m.CountEvent(audit.Event{Type: typ, App: "a"})
	}
	m.CountWrite(machine.OpRenew, policy.OutcomeOK, time.Millisecond)
	m.CountDroppedLines("a", "files", 1)
	m.CountCopyPause("a", time.Millisecond)
	text := m.text(t, threeNodes())
	var published []string
	for _, m := range regexp.MustCompile(`(?m)^(?:# TYPE )?regent_\w+(?:\{.*\}| [a-z]+$)`).FindAllString(text, -1) {
		published = append(published, regexp.MustCompile(`# TYPE |="[^"]*"`).ReplaceAllString(m, ""))
	}
	frozen.Check(t, "metrics.txt", published)
	src, err := os.ReadFile("metrics.go")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`regent_\w+`).FindAllString(string(src), -1)
	for _, name := range names {
		if !strings.Contains(text, "# TYPE "+name+" ") {
			t.Errorf("%s is not shown", name)
		}
	}
	if len(names) < 20 {
		t.Errorf("found only %d names", len(names))
	}
	m.registry.MustRegister(valuesCollector{source(threeNodes()), &outages{}})
	if problems, err := testutil.GatherAndLint(m.registry); err != nil || len(problems) > 0 {
		t.Errorf("%v, %v", problems, err)
	}
}

// The metrics need no login.
func TestLastExitIsExplainedWithoutSecrets(t *testing.T) {
	type cause = status.ExitCause
	for want, exit := range map[string]status.Exit{
		"ended after 44 ms with status 1":                           {RanMS: 44, Status: 1, Cause: cause{Kind: status.ExitStatus}},
		"crash loop: health check failed":                           {Status: -1, Cause: cause{Kind: status.ExitUnhealthy, CrashLoop: true}},
		"ended after 1h2m3s by signal 9: out of memory":             {RanMS: 3723000, Status: 137, Cause: cause{Kind: status.ExitSignal, OutOfMemory: true}},
		"ended after 0 ms with status 0: out of memory":             {Status: -1, Cause: cause{Kind: status.ExitStatus, OutOfMemory: true}},
		"never ready: ended after 1.5 s with an error":              {RanMS: 1500, Status: -1, Cause: cause{Kind: status.ExitError, NeverReady: true}},
		"ended after 0 ms without an error":                         {Cause: cause{Kind: status.ExitReturned}},
		"ended after 0 ms with status 0: it went to the background": {Cause: cause{Kind: status.ExitBackground}},
		"start_timeout":                    {Status: -1, Cause: cause{Kind: status.ExitStartTimeout}},
		"failed":                           {Status: -1},
		"ended after 2 ms with status 137": {RanMS: 2, Status: 137},                          // from an older node
		"crash loop":                       {Cause: cause{Kind: "hunter2", CrashLoop: true}}, // from a newer node
	} {
		exit.Reason = "never ready: hunter2; last lines: hunter2 | out of memory"
		text := newMetrics().text(t, &machine.Status{Apps: []status.App{{Name: "web", LastExit: &exit}}})
		got := regexp.MustCompile(`regent_app_last_exit_info{.*`).FindAllString(text, -1)
		if len(got) != 1 || got[0] != `regent_app_last_exit_info{app="web",reason="`+want+`"} 1` || strings.Contains(text, "hunter2") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTimeWithoutAnInstanceSurvivesFailedStarts(t *testing.T) {
	var o outages
	start := time.Now().Truncate(time.Second)
	at := func(seconds, changed time.Duration, state status.AppState) time.Duration {
		a := status.App{Name: "web", Wanted: true, State: state, Since: policy.TimeOf(start.Add(changed * time.Second))}
		return o.update(&status.Document{Apps: []status.App{a}}, start.Add(seconds*time.Second))["web"] / time.Second
	}
	got := []time.Duration{at(100, 0, status.AppRunning), at(110, 0, status.AppFailingOver), at(170, 169, status.AppBackoff), at(180, 175, status.AppRunning), at(190, 188, status.AppBackoff)}
	if !slices.Equal(got, []time.Duration{0, 10, 70, 0, 2}) {
		t.Errorf("the app was down for %d seconds", got)
	}
}

// stalled is a reader who never takes the answer.
type stalled struct {
	*httptest.ResponseRecorder
	writing, ended chan struct{}
}

func (s stalled) Write(p []byte) (int, error) {
	close(s.writing)
	<-s.ended
	return len(p), nil
}

func TestSlowReaderDoesNotBlockAScrape(t *testing.T) {
	h, slow := newMetrics().handler(source(threeNodes())), stalled{httptest.NewRecorder(), make(chan struct{}), make(chan struct{})}
	defer close(slow.ended)
	go h.ServeHTTP(slow, httptest.NewRequest("GET", "/metrics", nil))
	<-slow.writing
	w := httptest.NewRecorder()
	if h.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil)); !strings.Contains(w.Body.String(), `regent_double_owner_total{app="there"} 0`) {
		t.Errorf("an app that came after the boot has no alarm counter:\n%s", w.Body)
	}
}

func TestOnlyAKnownLagIsExported(t *testing.T) {
	text := newMetrics().text(t, threeNodes())
	if !strings.Contains(text, `regent_data_lag_seconds{app="there",node="n1@h"} 90`+"\n") || strings.Count(text, "regent_data_lag_seconds{") != 1 {
		t.Error(text)
	}
}
