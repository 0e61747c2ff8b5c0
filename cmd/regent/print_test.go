package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/bubble"
)

func document() *status.Document {
	since := policy.Time(time.Now().Add(-90 * time.Second).UnixMilli())
	return &status.Document{
		Schema: 1, Cluster: "default", Node: "node1@lxw",
		Quorum: status.Quorum{OK: true, Servers: 3, Leader: "node3@lxw", Mode: status.Embedded},
		Nodes: []status.Node{
			{Name: "admin@lxw", State: status.NodeUp, Hidden: true, Since: since, Version: "v1"},
			{Name: "node1@lxw", State: status.NodeUp, Since: since, Version: "v1", Running: []policy.App{"local", "myapp"}},
			{Name: "node2@lxw", State: status.NodeSuspect, Since: since},
		},
		Apps: []status.App{
			{Name: "local", State: status.AppRunning, RunningOn: []node.Name{"node1@lxw"}},
			{
				Name: "myapp", State: status.AppRunning, Node: "node1@lxw", Epoch: 12, StartType: policy.StartTakeover, From: "node3@lxw",
				Since: since, TimeoutMS: new(int64(5000)), Nodes: [][]node.Name{{"node1@lxw"}, {"node2@lxw", "node3@lxw"}},
				StartedOn: []node.Name{"node1@lxw", "node2@lxw"}, Permitted: map[node.Name]bool{"node1@lxw": true, "node2@lxw": false, "node3@lxw": true},
				Error: "node2@lxw: exit status 1\nsecond line \x1b[31m",
			},
			{Name: "other", State: status.AppWaiting, Nodes: [][]node.Name{{"node2@lxw"}}, WaitingFor: "node2@lxw"},
		},
	}
}

func TestStatusFitsOnOneScreen(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		out.WriteString(statusText(document(), noColours))
		want := `cluster default, as seen by node1@lxw, quorum ok (3 servers, embedded, leader node3@lxw)
node2@lxw does not answer. If it is down, start regent there
node3@lxw is down. Start regent there

NODE       STATE      SINCE  VERSION  PID  RUNNING
admin@lxw  up,hidden  1m30s  v1       -    -
node1@lxw  up         1m30s  v1       -    local myapp
node2@lxw  suspect    1m30s  -        -    -

APP    STATE                  NODE       SINCE  RESTARTS  NODES                                 START                    EPOCH  PID  TIMEOUT
local  running                node1@lxw  -      0         local                                 -                        0      -    -
myapp  running                node1@lxw  1m30s  0         node1@lxw > {node2@lxw!,(node3@lxw)}  takeover from node3@lxw  12     -    5s
other  waiting for node2@lxw  -          -      0         (node2@lxw)                           -                        0      -    infinity
myapp: node2@lxw: exit status 1; second line  [31m
other should run, but it is waiting. See: regent why other
`
		if out.String() != want {
			t.Errorf("got\n%s\nwant\n%s", out.String(), want)
		}
	})
}

func TestStatusShowsNoQuorumAndMissingNodes(t *testing.T) {
	var out bytes.Buffer
	d := &status.Document{
		Cluster: "default", Node: "node1@lxw", Pauses: []status.Pause{{Order: &policy.Order{Verb: policy.OrderPause, At: 1000, By: "alice"}}}, Quorum: status.Quorum{Servers: 3, Mode: status.Embedded},
		WaitingFor: []node.Name{"node2@lxw", "node3@lxw"}, Waiting: []string{"node3@lxw (refused: other cookie)"},
	}
	out.WriteString(statusText(d, noColours))
	want := `cluster default, as seen by node1@lxw, NO QUORUM (3 servers, embedded)
no quorum. Run: regent doctor
node1@lxw waits for node3@lxw (refused: other cookie). If this lasts, see the log of the node
node1@lxw waits for node2@lxw. If this lasts, see the log of the node
PAUSED: no app moves by itself, not even if its node dies (at 1970-01-01 00:00:01 UTC by alice). To end the pause, run: regent resume
`
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant it to begin with\n%s", out.String(), want)
	}
}

func TestStatusReportsALaggingReplica(t *testing.T) {
	d := document()
	d.Quorum = status.Quorum{OK: true, Servers: 3, Mode: status.Embedded, Behind: "KV_regent_default: stream catching up"}
	var out bytes.Buffer
	out.WriteString(statusText(d, noColours))
	if !strings.Contains(out.String(), "\nthis node's replica of the records is incomplete: KV_regent_default: stream catching up. That is normal") {
		t.Errorf("it says\n%s", &out)
	}
}

func TestFailingOverShowsTheTimeLeft(t *testing.T) {
	now := time.Now()
	a := &status.App{State: status.AppFailingOver, FailoverAt: policy.TimeOf(now.Add(3400 * time.Millisecond))}
	if got := explain.AppStateText(a, now); got != "failing_over in 3.4s" {
		t.Errorf("state %q", got)
	}
	a.Cause = status.CauseProof
	if got := explain.AppStateText(a, now.Add(3390*time.Millisecond)); got != "failing_over (waits until the old instance is dead)" {
		t.Errorf("after the timeout: %q", got)
	}
}

func TestOnlyTroubleHasAColour(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		text := statusText(document(), true)
		if status.PlainText(strings.ReplaceAll(text, "\n", "")) != strings.ReplaceAll(statusText(document(), noColours), "\n", "") {
			t.Errorf("colours have changed the text:\n%s", text)
		}
		for _, want := range []string{"\nnode1@lxw ", "\n\x1b[31mnode2@lxw ", "\nmyapp ", "\n\x1b[31mother "} {
			if !strings.Contains(text, want) {
				t.Errorf("%q lacks %q", text, want)
			}
		}
	})
}

func TestShortVersion(t *testing.T) {
	for version, want := range map[string]string{
		"v0.0.0-20261127051136-64591512c298": "6459151", "v1.2.4-0.20261127051136-64591512c298+dirty": "v1.2.4-6459151+dirty",
		"v1.2.3": "v1.2.3", "devel": "devel",
	} {
		if got := shortVersion(version); got != want {
			t.Errorf("%s: %s, want %s", version, got, want)
		}
	}
}

// The selection matches Erlang's nodes(visible), nodes(hidden) and nodes(connected).
func TestVisibleNodes(t *testing.T) {
	d := document()
	for _, tt := range []struct {
		hidden, all bool
		want        string
	}{
		{false, false, "node1@lxw node2@lxw"}, {true, false, "admin@lxw"}, {false, true, "admin@lxw node1@lxw node2@lxw"},
	} {
		var names []string
		for _, n := range visible(d.Nodes, tt.hidden, tt.all) {
			names = append(names, string(n.Name))
		}
		if got := strings.Join(names, " "); got != tt.want {
			t.Errorf("hidden %t, all %t: %s, want %s", tt.hidden, tt.all, got, tt.want)
		}
	}
}

func TestEventLine(t *testing.T) {
	e := audit.Event{
		Time: time.Date(2026, 1, 2, 15, 4, 5, 6e6, time.UTC), Type: audit.Takeover, App: "myapp", Node: "node1@lxw",
		From: "node2@lxw", Epoch: 7, Detail: "two\nlines",
	}
	want := "2026-01-02T15:04:05.006Z  takeover          myapp             node1@lxw         epoch 7  from node2@lxw  two; lines"
	if got := eventLine(e); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestNoEscapeCodesOutsideATerminal(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if acceptsEscapes(f) || acceptsEscapes(&bytes.Buffer{}) {
		t.Error("a file or a buffer counts as a terminal")
	}
}

func TestExitCodesOfCommands(t *testing.T) {
	for _, tt := range []struct {
		err  error
		code int
		text string
	}{
		{nil, exitOK, ""},
		{&service.Error{Code: service.CodeRefused, Description: "already started: myapp"}, exitFailed, "regent: start on a@h: already started: myapp"},
		{&service.Error{Code: service.CodeUnknown, Description: "unknown app: x"}, exitFailed, "regent: start on a@h: unknown app: x"},
		{&service.Error{Code: service.CodeBadRequest, Description: "bad type"}, exitUsage, "regent: start on a@h: bad type"},
		{service.ErrNoNode, exitFailed, "regent: start on a@h: no such node is running"},
		{fmt.Errorf("%w (busy)", service.ErrNoQuorum), exitNoCluster, "regent: start on a@h: no quorum (busy)"},
		{fmt.Errorf("%w (%v)", errTimeout, time.Second), exitFailed, "regent: start on a@h: not done in time (1s)"},
	} {
		var out bytes.Buffer
		code := report(&out, remote.RequestError("a@h", "start", tt.err))
		first, _, _ := strings.Cut(out.String(), "\n")
		if code != tt.code || first != tt.text {
			t.Errorf("%v: exit %d, %q; want %d, %q", tt.err, code, first, tt.code, tt.text)
		}
	}
}

// The command gets no reply and resends its request. The node refuses the second request, because it
// has already executed the first. The command must report success.
func TestRetryCountsAsSuccessIfAlreadyDone(t *testing.T) {
	refusal := func(kind machine.RefusalKind) error {
		return &service.Error{Code: service.CodeRefused, Kind: kind}
	}
	for _, tt := range []struct {
		verb string
		err  error
		want bool
	}{
		{service.VerbStart, refusal(machine.RefuseAlreadyStarted), true},
		{service.VerbStop, refusal(machine.RefuseNotStarted), true},
		{service.VerbTakeover, refusal(machine.RefuseRunsHere), true},
		{service.VerbTakeover, refusal(machine.RefuseNotRunning), false},
		{service.VerbPermit, refusal(machine.RefuseNotStarted), false},
		{service.VerbStart, errors.New("already started"), false},
	} {
		if got := (service.Request{Verb: tt.verb}).AlreadyDone(tt.err); got != tt.want {
			t.Errorf("%s, %v: %t, want %t", tt.verb, tt.err, got, tt.want)
		}
	}
}

func TestReportIsOneLinePerError(t *testing.T) {
	var out bytes.Buffer
	code := report(&out, withExitCode("read", errors.Join(errors.New("one"), errors.New("two\x1b[2J"))))
	if want := "regent: read: one; two [2J\n"; code != exitFailed || out.String() != want {
		t.Errorf("exit %d, %q; want %q", code, out.String(), want)
	}
}

func TestEqualErrorsArePrintedOnce(t *testing.T) {
	nodes := []node.Name{"a@h", "b@h", "c@h"}
	var errs []error
	for i, text := range []string{"start failed: boom", "busy", "start failed: a@h: boom"} {
		errs = append(errs, remote.RequestError(nodes[i], "start", errors.New(text)))
	}
	if got := remote.JoinOfNodes(nodes, errs).Error(); got != "start on a@h, c@h: start failed: a@h: boom\nstart on b@h: busy" {
		t.Error(got)
	}
}
