package policy

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/node"
)

// SpecJSON is the JSON form of a Spec in requests. The bucket has the same form, and may have more
// fields.
type SpecJSON struct {
	App         App           `json:"app"`
	TimeoutMS   *int64        `json:"timeout_ms"`         // null: infinity
	Nodes       [][]node.Name `json:"nodes"`              // in order of priority; nodes of the same priority are in one list
	Takeover    TakeoverMode  `json:"takeover,omitempty"` // omitted: exclusive
	FullStart   bool          `json:"full_start,omitempty"`
	Phases      []Phase       `json:"start_phases,omitempty"`
	OnCrashLoop CrashLoop     `json:"on_crash_loop,omitempty"` // omitted: next_node
	Rules       Rules         `json:"rules,omitempty"`         // omitted: regent
	Changes     int           `json:"changes,omitempty"`       // in the bucket only
}

// ErrSpec is wrapped by every error about an invalid specification (OTP: bad_distribution_spec).
var ErrSpec = errors.New("bad distribution spec")

func (s *Spec) toJSON() SpecJSON {
	a := SpecJSON{
		App: s.App, Nodes: s.Groups, FullStart: s.FullStart, Phases: s.StartPhases, OnCrashLoop: s.OnCrashLoop, Rules: s.Rules,
		Changes: s.Changes,
	}
	if s.Takeover != Exclusive {
		a.Takeover = s.Takeover
	}
	if s.Timeout != Infinite {
		a.TimeoutMS = new(time.Duration(s.Timeout).Milliseconds())
	}
	return a
}

// SpecsToJSON returns the JSON form of specs, in the same order.
func SpecsToJSON(specs []Spec) []SpecJSON {
	out := make([]SpecJSON, 0, len(specs))
	for i := range specs {
		out = append(out, specs[i].toJSON())
	}
	return out
}

// MarshalJSON returns the form in the bucket.
func (s Spec) MarshalJSON() ([]byte, error) { return EncodeObject(s.toJSON(), s.Extra) }

// UnmarshalJSON reads and checks the form in the bucket. It accepts unknown values of settings such
// as takeover: a newer version may have written them, and this version ignores them.
func (s *Spec) UnmarshalJSON(b []byte) error {
	var a SpecJSON
	extra, err := DecodeObject(b, &a)
	if err != nil {
		return err
	}
	*s, err = a.spec((*Spec).checkShape)
	s.Extra = extra
	return err
}

// Spec converts a SpecJSON and checks the result with the same rules as a configuration file.
func (a SpecJSON) Spec() (Spec, error) { return a.spec((*Spec).Check) }

func (a SpecJSON) spec(check func(*Spec) error) (Spec, error) {
	s := Spec{
		App: a.App, Timeout: Infinite, Groups: a.Nodes, Takeover: cmp.Or(a.Takeover, Exclusive), FullStart: a.FullStart,
		StartPhases: a.Phases, OnCrashLoop: cmp.Or(a.OnCrashLoop, CrashNextNode), Rules: cmp.Or(a.Rules, RegentRules),
		Changes: a.Changes,
	}
	if a.TimeoutMS != nil {
		if *a.TimeoutMS < 0 || *a.TimeoutMS > math.MaxInt64/int64(time.Millisecond) {
			return Spec{}, fmt.Errorf("%w: %s: timeout of %d ms", ErrSpec, a.App, *a.TimeoutMS)
		}
		s.Timeout = Timeout(time.Duration(*a.TimeoutMS) * time.Millisecond)
	}
	return s, check(&s)
}

// SpecsFromJSON converts and checks all specs, and sorts them by app. Two specs of one app are an
// error.
func SpecsFromJSON(apps []SpecJSON) ([]Spec, error) {
	var specs []Spec
	for _, a := range apps {
		s, err := a.Spec()
		if err != nil {
			return nil, err
		}
		specs = append(specs, s)
	}
	return SortSpecs(specs)
}

// SortSpecs returns the specs sorted by app. Two specs of one app are an error.
func SortSpecs(specs []Spec) ([]Spec, error) {
	specs = slices.SortedFunc(slices.Values(specs), func(a, b Spec) int { return strings.Compare(string(a.App), string(b.App)) })
	for i := 1; i < len(specs); i++ {
		if specs[i].App == specs[i-1].App {
			return nil, fmt.Errorf("%w: %s is there twice", ErrSpec, specs[i].App)
		}
	}
	return specs, nil
}

// Check returns an error if s is invalid.
func (s *Spec) Check() error {
	if !slices.Contains([]TakeoverMode{Exclusive, Never}, s.Takeover) {
		return fmt.Errorf("%w: %s: takeover %q", ErrSpec, s.App, s.Takeover)
	}
	if !slices.Contains([]CrashLoop{CrashStop, CrashNextNode}, s.OnCrashLoop) {
		return fmt.Errorf("%w: %s: on_crash_loop %q", ErrSpec, s.App, s.OnCrashLoop)
	}
	if !slices.Contains([]Rules{ErlangRules, RegentRules}, s.Rules) {
		return fmt.Errorf("%w: %s: rules %q", ErrSpec, s.App, s.Rules)
	}
	return s.checkShape()
}

// checkShape checks everything except the values of takeover, on_crash_loop and rules.
func (s *Spec) checkShape() error {
	if _, err := ParseApp(string(s.App)); err != nil {
		return fmt.Errorf("%w: %w", ErrSpec, err)
	}
	if s.Timeout < 0 && s.Timeout != Infinite {
		return fmt.Errorf("%w: %s: negative timeout", ErrSpec, s.App)
	}
	for _, p := range s.StartPhases {
		if _, err := ParseApp(string(p.Of)); p.Of != "" && err != nil {
			return fmt.Errorf("%w: %s: start phase %s: %w", ErrSpec, s.App, p.Name, err)
		}
	}
	return s.checkNodes()
}

func (s *Spec) checkNodes() error {
	names := s.Nodes()
	if len(names) == 0 || slices.ContainsFunc(s.Groups, func(g []node.Name) bool { return len(g) == 0 }) {
		return fmt.Errorf("%w: %s: an empty list of nodes", ErrSpec, s.App)
	}
	for i, n := range names {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Errorf("%w: %s: %w", ErrSpec, s.App, err)
		}
		switch {
		case slices.Contains(names[:i], n):
			return fmt.Errorf("%w: %s: %s is repeated", ErrSpec, s.App, n)
		case n.Long() != names[0].Long():
			return fmt.Errorf("%w: %s: short and long node names", ErrSpec, s.App)
		}
	}
	return nil
}
