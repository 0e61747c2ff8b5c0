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

func TestSpecsAreReadBack(t *testing.T) {
	specs := []Spec{
		{App: "a", Timeout: Infinite, Groups: [][]node.Name{{"n1@h"}}, Takeover: Never, OnCrashLoop: CrashStop, Rules: ErlangRules},
		{App: "b", Timeout: Timeout(5 * time.Second), Groups: [][]node.Name{{"n1@h"}, {"n2@h", "n3@h"}}, Takeover: Exclusive, FullStart: true,
			StartPhases: []Phase{{Name: "init"}, {Name: "go", Args: `[1]`}, {Name: "go", Args: `2`, Of: "db"}}, OnCrashLoop: CrashNextNode, Rules: RegentRules, Changes: 3},
		{App: "c", Groups: [][]node.Name{{"n1@h"}}, Takeover: Exclusive, OnCrashLoop: CrashStop, Rules: RegentRules},
	}
	raw, err := json.Marshal(SpecsToJSON(specs))
	if err != nil {
		t.Fatal(err)
	}
	var apps []SpecJSON
	if err := json.Unmarshal(raw, &apps); err != nil {
		t.Fatal(err)
	}
	if got, err := SpecsFromJSON(apps); err != nil || !reflect.DeepEqual(got, specs) {
		t.Errorf("%s\nread back as %+v, %v", raw, got, err)
	}
}

// A specification that says little, as a request may, has regent's defaults.
func TestSpecDefaults(t *testing.T) {
	s, err := SpecJSON{App: "a", Nodes: [][]node.Name{{"n@h"}}}.Spec()
	if err != nil || s.Takeover != Exclusive || s.OnCrashLoop != CrashNextNode || s.Rules != RegentRules {
		t.Errorf("%+v, %v", s, err)
	}
}

// what load/2 and other specifications from outside may not say.
func TestBadSpecs(t *testing.T) {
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
		var a SpecJSON
		if err := json.Unmarshal([]byte(text), &a); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Spec(); !errors.Is(err, ErrSpec) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	if _, err := SpecsFromJSON([]SpecJSON{{App: "a", Nodes: [][]node.Name{{"n@h"}}}, {App: "a", Nodes: [][]node.Name{{"n@h"}}}}); !errors.Is(err, ErrSpec) {
		t.Errorf("an app twice: %v", err)
	}
}
