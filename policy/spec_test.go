package policy

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

func TestSpecsSurviveAJSONRoundTrip(t *testing.T) {
	specs := []Spec{
		{App: "a", Timeout: Infinite, Groups: [][]node.Name{{"n1@h"}}, Takeover: Never, OnCrashLoop: CrashStop, Rules: ErlangRules},
		{App: "b", Timeout: Timeout(5 * time.Second), Groups: [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}}, Takeover: Exclusive, FullStart: true,
			StartPhases: []Phase{{Name: "init"}, {Name: "go", Args: `[1]`}, {Name: "go", Args: `2`, Of: "db"}}, OnCrashLoop: CrashNextNode, Rules: RegentRules, Changes: 3},
		{App: "c", Groups: [][]node.Name{{"n1@h"}}, Takeover: Exclusive, OnCrashLoop: CrashStop, Rules: RegentRules},
	}
	if got, err := readBack(specs...); err != nil || !reflect.DeepEqual(got, specs) {
		t.Errorf("read back as %+v, %v", got, err)
	}
}

func readBack(specs ...Spec) ([]Spec, error) {
	raw, _ := json.Marshal(specs)
	return readSpecs(string(raw))
}

func readSpecs(text string) ([]Spec, error) {
	var specs StrictSpecs
	err := json.Unmarshal([]byte(text), &specs)
	return specs, err
}

// Settings that a request leaves out get regent's defaults.
func TestSpecDefaults(t *testing.T) {
	want := []Spec{{App: "a", Timeout: Infinite, Groups: [][]node.Name{{"n@h"}}, Takeover: Exclusive, OnCrashLoop: CrashNextNode, Rules: RegentRules}}
	if got, err := readSpecs(`[{"app":"a","nodes":[["n@h"]]}]`); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestRequestsMayNotHaveUnknownFields(t *testing.T) {
	for _, field := range []string{`"typo":1`, `"start_phases":[{"name":"x","typo":1}]`} {
		if _, err := readSpecs(`[{"app":"a","nodes":[["n@h"]],` + field + `}]`); err == nil || !strings.Contains(err.Error(), "typo") {
			t.Errorf("%s: %v", field, err)
		}
	}
}

// A request, such as Erlang's load/2, is refused if its specification is invalid.
func TestInvalidSpecsAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		`{"app":"a","timeout_ms":-1,"nodes":[["n@h"]]}`:                        "timeout of -1 ms",
		`{"app":"a","timeout_ms":0,"nodes":[]}`:                                "an empty list",
		`{"app":"a","timeout_ms":0,"nodes":[["n@h"],[]]}`:                      "an empty list",
		`{"app":"a","timeout_ms":0,"nodes":[["n"]]}`:                           "no host part",
		`{"app":"a","timeout_ms":0,"nodes":[["n@h","n@h"]]}`:                   "n@h is repeated",
		`{"app":"a","timeout_ms":0,"nodes":[["n@h"],["m@h.x"]]}`:               "short and long",
		`{"app":"a","nodes":[["n@h"]],"start_phases":[{"name":"x","of":"1"}]}`: "start phase x: invalid app name",
		`{"app":"1","timeout_ms":0,"nodes":[["n@h"]]}`:                         "invalid app name",
		`{"app":"a","nodes":[["n@h"]],"takeover":"whenever"}`:                  `takeover "whenever"`,
		`{"app":"a","nodes":[["n@h"]],"on_crash_loop":"restart"}`:              `on_crash_loop "restart"`,
		`{"app":"a","nodes":[["n@h"]],"rules":"otp"}`:                          `rules "otp"`,
	} {
		if _, err := readSpecs("[" + text + "]"); !errors.Is(err, ErrSpec) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	if _, err := readSpecs(`[{"app":"a","nodes":[["n@h"]]},{"app":"a","nodes":[["n@h"]]}]`); !errors.Is(err, ErrSpec) {
		t.Errorf("an app twice: %v", err)
	}
}

// A zero byte would make each start fail. Other text than JSON would add keys to the output of "config show".
func TestStartPhasesFromARequestAreChecked(t *testing.T) {
	for _, p := range []Phase{{Name: "a\x00"}, {}, {Name: "p", Args: "1}]\ncommand: [x"}, {Name: "p", Args: "\"\x1b\""}} {
		s, _ := NewSpec("web", 0, [][]node.Name{{"a@h"}})
		if s.StartPhases = []Phase{p}; s.Check() == nil {
			t.Errorf("%q is accepted", p)
		}
	}
}
