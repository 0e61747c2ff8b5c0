package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestParseEval(t *testing.T) {
	command := func(v machine.Verb, a policy.App, r policy.RestartType, permitted bool) machine.Command {
		return machine.Command{Verb: v, App: a, Type: r, Permitted: permitted}
	}
	for _, tt := range []struct {
		expr string
		want []evalCall
	}{
		{"application:start(myapp)", []evalCall{{Command: command("start", "myapp", "", false), Text: "application:start(myapp)"}}},
		{"application:start(myapp, permanent).", []evalCall{{Command: command("start", "myapp", "permanent", false), Text: "application:start(myapp, permanent)"}}},
		{" application:stop( 'my-app' ) . ", []evalCall{{Command: command("stop", "my-app", "", false), Text: "application:stop( 'my-app' )"}}},
		{"application:takeover(a,temporary)", []evalCall{{Command: command("takeover", "a", "temporary", false), Text: "application:takeover(a,temporary)"}}},
		{"application:permit(a,false)", []evalCall{{Command: command("permit", "a", "", false), Text: "application:permit(a,false)"}}},
		{"application:permit(a,true)", []evalCall{{Command: command("permit", "a", "", true), Text: "application:permit(a,true)"}}},
		{
			"application:load(a),\n application:ensure_all_started (a), net_kernel:connect_node('n@h.d').",
			[]evalCall{
				{Command: command("load", "a", "", false), Text: "application:load(a)"},
				{Command: command("start", "a", "", false), Ensure: true, Text: "application:ensure_all_started (a)"},
				{Command: command("connect_node", "", "", false), Node: "n@h.d", Text: "net_kernel:connect_node('n@h.d')"},
			},
		},
		{"net_kernel:connect_node(node2@lxw)", []evalCall{{Command: command("connect_node", "", "", false), Node: "node2@lxw", Text: "net_kernel:connect_node(node2@lxw)"}}},
	} {
		got, err := parseEval(tt.expr)
		if err != nil || !reflect.DeepEqual(got, tt.want) {
			t.Errorf("parseEval(%q) = %+v, %v; want %+v", tt.expr, got, err, tt.want)
		}
	}
}

func TestEvalErrorsShowTheirPosition(t *testing.T) {
	const unknown = " is not a call that -eval understands"
	for expr, want := range map[string]string{
		"":                                   "column 1: \"\"" + unknown,
		".":                                  "column 1: \".\"" + unknown,
		"foo":                                "column 1: \"foo\"" + unknown,
		"init:stop()":                        "column 1: \"init:stop\"" + unknown,
		"  ä":                                "column 3: \"ä\"" + unknown,
		"application:start(a), halt()":       "column 23: \"halt\"" + unknown,
		"application:start(a),":              "column 22: \"\"" + unknown,
		"application:start":                  "column 18: expected '(' but found the end",
		"application:start()":                "column 19: expected an atom but found )",
		"application:start(A)":               "column 19: expected an atom but found A",
		"application:start(ä)":               "column 19: expected an atom but found ä",
		`application:start("a")`:             `column 19: expected an atom but found "`,
		"application:start(a, 1)":            "column 22: expected an atom but found 1",
		"application:start(a, b, c)":         `column 22: invalid restart type "b": expected permanent, transient or temporary`,
		"application:start(a, permanent, c)": "column 31: expected ')' but found ,",
		"application:start(a":                "column 20: expected ',' but found the end",
		"application:start('a)')":            `column 19: invalid app name "a)": ')' is not allowed (letters, digits, _, @ and - are)`,
		"application:start('a":               "column 19: expected an atom but found '",
		"application:start('')":              "column 19: invalid app name: empty",
		"application:stop(a, b)":             "column 19: expected ')' but found ,",
		"application:permit(a)":              "column 21: expected ',' but found )",
		"application:permit(a, maybe)":       "column 23: expected true or false but found maybe",
		"application:takeover(a)":            "column 23: expected ',' but found )",
		"application:load(a, {b, [n@h]})":    "column 19: bad distribution spec: expected {a, Nodes} or {a, Milliseconds, Nodes}",
		"application:load(a, {a, []})":       "column 19: bad distribution spec: the list of nodes is empty: the app could run nowhere",
		"application:load(a, {a, [n@h]}":     "column 31: expected ')' but found the end",
		"net_kernel:connect_node(node2)":     `column 25: invalid node name "node2": no host part, expected name@host`,
		"application:start(a);":              "column 21: expected a comma or the end but found ;",
		"application:start(a). b":            "column 23: expected a comma or the end but found b",
	} {
		calls, err := parseEval(expr)
		if err == nil || err.Error() != want {
			t.Errorf("parseEval(%q) = %v, %v; want error %q", expr, calls, err, want)
		}
	}
}

func FuzzParseEval(f *testing.F) {
	f.Add("application:start(myapp, permanent), net_kernel:connect_node('n@h').")
	f.Add("application:start($), \"")
	f.Fuzz(func(t *testing.T, expr string) {
		calls, err := parseEval(expr)
		if (err == nil) != (len(calls) > 0) {
			t.Errorf("%d calls, error %v", len(calls), err)
		}
		if err != nil && !regexp.MustCompile(`^column [1-9]`).MatchString(err.Error()) {
			t.Errorf("error without a place: %v", err)
		}
	})
}

// fakeNode records commands and answers them from a table.
type fakeNode struct {
	told   []string
	refuse map[policy.App]*machine.Refusal
	status machine.Status
}

func (f *fakeNode) Call(_ context.Context, c machine.Command) error {
	f.told = append(f.told, fmt.Sprintf("%s %s %s %t", c.Verb, c.App, c.Type, c.Permitted))
	if r := f.refuse[c.App]; r != nil {
		return r
	}
	return nil
}

func (f *fakeNode) LoadDistributed(_ context.Context, a policy.App, d manager.Distribution) error {
	f.told = append(f.told, fmt.Sprintf("distribute %s %v %v", a, d.Timeout, d.Nodes))
	return nil
}

func (f *fakeNode) View() *machine.Status { return &f.status }

func evaluate(t *testing.T, n *fakeNode, expr string) (failures []string) {
	t.Helper()
	calls, err := parseEval(expr)
	if err != nil {
		t.Fatal(err)
	}
	runEval(t.Context(), n, calls, func(c evalCall, err error) {
		failures = append(failures, c.Text+": "+err.Error())
	})
	return failures
}

func TestEvalContinuesAfterAFailure(t *testing.T) {
	n := &fakeNode{refuse: map[policy.App]*machine.Refusal{"a": {Kind: machine.RefuseAlreadyStarted, Reason: "a"}}}
	failures := evaluate(t, n, "application:start(a), application:ensure_all_started(a), application:takeover(b, permanent), application:permit(b, true), application:stop(c)")
	if want := []string{"application:start(a): already started: a"}; !reflect.DeepEqual(failures, want) {
		t.Errorf("failures %q, want %q", failures, want)
	}
	want := []string{"start a  false", "start a  false", "takeover b permanent false", "permit b  true", "stop c  false"}
	if !reflect.DeepEqual(n.told, want) {
		t.Errorf("told %q, want %q", n.told, want)
	}
}

//
func TestEvalLoadWithADistribution(t *testing.T) {
	n := &fakeNode{}
	failures := evaluate(t, n, "application:load(a, {a, 500, [n1@h, {'n2@h', n3@h}]}), application:load('b-c', {'b-c', [n1@h]}).")
	if want := []string{"distribute a 500ms [[n1@h] [n2@h n3@h]]", "distribute b-c 0s [[n1@h]]"}; failures != nil || !reflect.DeepEqual(n.told, want) {
		t.Errorf("told %q, want %q; failures %q", n.told, want, failures)
	}
	for _, bad := range []string{"{a, infinity, [n@h]}", "{a, -1, [n@h]}", "{a, [n@h, n@h]}", "{a, [n@h]}, {b, [n@h]}", "{a, [n@h]", "a", ""} {
		if _, err := parseEval("application:load(a, " + bad + ")"); !errors.Is(err, manager.ErrBadDistribution) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// The Erlang call application:load/1 only checks that the app is defined (B-26).
func TestEvalLoadOnlyChecksThatTheAppExists(t *testing.T) {
	n := &fakeNode{refuse: map[policy.App]*machine.Refusal{"b": {Kind: machine.RefuseNotLoaded, Reason: "unknown app b"}}}
	failures := evaluate(t, n, "application:load(a), application:load(b)")
	if want := []string{"application:load(b): not loaded: unknown app b"}; !reflect.DeepEqual(failures, want) {
		t.Errorf("failures %q, want %q", failures, want)
	}
	if want := []string{"load a  false", "load b  false"}; !reflect.DeepEqual(n.told, want) {
		t.Errorf("told %q, want %q", n.told, want)
	}
}

// The Erlang call net_kernel:connect_node/1 waits until the other node is up.
func TestEvalConnectNodeWaitsForThePeer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := &fakeNode{status: machine.Status{Node: "a@h", Nodes: []status.Node{
			{Name: "b@h", State: status.NodeUp}, {Name: "c@h", State: status.NodeDown},
		}}}
		failures := evaluate(t, n, "net_kernel:connect_node(a@h), net_kernel:connect_node(b@h), net_kernel:connect_node(c@h)")
		if want := []string{"net_kernel:connect_node(c@h): c@h sent no heartbeat within 5s"}; !reflect.DeepEqual(failures, want) {
			t.Errorf("failures %q, want %q", failures, want)
		}
	})
}
