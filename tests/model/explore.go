package model

import (
	"fmt"
	"slices"
	"strings"
)

// A System is a model of the protocol: a first state, and the steps that can follow
// each state.
type System[S comparable] interface {
	First() S
	// Next adds every step that can follow s.
	Next(s *S, steps *Steps[S])
	// Broken names the rule that is broken in s. It is empty if none is.
	Broken(s *S) string
	// Settled reports whether s is a goal state of the protocol, such as one running app.
	Settled(s *S) bool
}

// Steps collects the steps that can follow one state.
type Steps[S comparable] struct {
	list [128]step[S]
	n    int
	told bool // record a description of each step
}

type step[S comparable] struct {
	to    S
	fair  bool
	words string
}

// Add adds a step from the given state. It returns a copy of that state, to which the caller applies the
// step's effect. A fair step is one that will happen if nothing goes wrong and nobody gives a command.
// The format and its arguments describe the step in a trace.
func (x *Steps[S]) Add(from *S, fair bool, format string, args ...any) *S {
	s := &x.list[x.n]
	x.n++
	s.to, s.fair = *from, fair
	if x.told {
		s.words = fmt.Sprintf(format, args...)
	}
	return &s.to
}

// All lists the states that the steps lead to.
func (x *Steps[S]) All(yield func(*S) bool) {
	for i := range x.n {
		if !yield(&x.list[i].to) {
			return
		}
	}
}

// A Verdict says what an exploration has found.
type Verdict struct {
	States, Steps int
	Broken        string   // the first rule that was seen broken
	Stuck         int      // number of states from which no fair steps lead to a settled state
	Trace         []string // the shortest path to the first broken or stuck state, one line per step
}

// Holds reports whether no rule was broken and no state is stuck.
func (v Verdict) Holds() bool { return v.Broken == "" && v.Stuck == 0 }

func (v Verdict) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d states, %d steps: ", v.States, v.Steps)
	switch {
	case v.Broken != "":
		b.WriteString(v.Broken)
	case v.Stuck > 0:
		fmt.Fprintf(&b, "stuck in %d states", v.Stuck)
	default:
		b.WriteString("holds")
	}
	for i, line := range v.Trace {
		fmt.Fprintf(&b, "\n%3d. %s", i+1, line)
	}
	return b.String()
}

// Explore visits every state that sys can reach, nearest first. It stops at the first
// state that breaks a rule. If there is none, it looks for states in which the
// system is stuck.
func Explore[S comparable](sys System[S]) Verdict {
	x := explorer[S]{sys: sys, number: map[S]uint32{}}
	x.visit(sys.First(), 0)
	for at := uint32(0); int(at) < len(x.states); at++ {
		s := &x.states[at]
		if broken := sys.Broken(s); broken != "" {
			return Verdict{States: len(x.states), Steps: x.taken, Broken: broken, Trace: x.trace(at)}
		}
		x.steps.n = 0
		sys.Next(s, &x.steps)
		for i := range x.steps.n {
			next := &x.steps.list[i]
			to := x.visit(next.to, at)
			if next.fair && to != at {
				x.fair = append(x.fair, edge{from: at, next: x.into[to]})
				x.into[to] = uint32(len(x.fair))
			}
		}
		x.taken += x.steps.n
	}
	v := Verdict{States: len(x.states), Steps: x.taken}
	stuck := x.stuck()
	if v.Stuck = len(stuck); v.Stuck > 0 {
		v.Trace = x.trace(stuck[0])
	}
	return v
}

// An explorer holds the states that were reached. A state's number is its index in the slices
// `states`, `before` and `into`.
type explorer[S comparable] struct {
	sys    System[S]
	number map[S]uint32
	states []S
	before []uint32 // for each state: the state from which it was first reached
	into   []uint32 // for each state: 1 + the index in explorer.fair of the last fair step into it
	fair   []edge
	taken  int
	steps  Steps[S]
}

// An edge is a fair step. The steps into one state form a linked list.
type edge struct{ from, next uint32 }

// mostStates is far above the number of states of any model here. It stops an unbounded model before
// it takes all memory.
const mostStates = 20_000_000

// visit returns the index of a state, and adds the state if it is new.
func (x *explorer[S]) visit(s S, from uint32) uint32 {
	at, seen := x.number[s]
	if !seen {
		if len(x.states) == mostStates {
			panic("the model has too many states")
		}
		at = uint32(len(x.states))
		x.number[s] = at
		x.states = append(x.states, s)
		x.before = append(x.before, from)
		x.into = append(x.into, 0)
	}
	return at
}

// stuck lists the states from which no fair steps lead to a settled one. It goes
// backwards from the settled states.
func (x *explorer[S]) stuck() (list []uint32) {
	arrives := make([]bool, len(x.states))
	var todo []uint32
	for at := range x.states {
		if x.sys.Settled(&x.states[at]) {
			arrives[at] = true
			todo = append(todo, uint32(at))
		}
	}
	for len(todo) > 0 {
		at := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		for e := x.into[at]; e != 0; e = x.fair[e-1].next {
			if from := x.fair[e-1].from; !arrives[from] {
				arrives[from] = true
				todo = append(todo, from)
			}
		}
	}
	for at, ok := range arrives {
		if !ok {
			list = append(list, uint32(at))
		}
	}
	return list
}

// trace describes the shortest path to a state. The exploration keeps no descriptions, so trace takes
// the steps again.
func (x *explorer[S]) trace(at uint32) (lines []string) {
	for at != 0 {
		from := x.before[at]
		steps := Steps[S]{told: true}
		x.sys.Next(&x.states[from], &steps)
		i := slices.IndexFunc(steps.list[:steps.n], func(s step[S]) bool { return s.to == x.states[at] })
		lines = append(lines, steps.list[i].words)
		at = from
	}
	slices.Reverse(lines)
	return lines
}
