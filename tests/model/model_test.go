package model_test

import (
	"flag"
	"fmt"
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/ownership"
)

var everything = flag.Bool("model", false, "explore the large models too, which takes minutes (make model)")

// holds fails the test if the model breaks a rule or gets stuck.
func holds[S comparable](t *testing.T, sys model.System[S]) {
	t.Helper()
	v := model.Explore(sys)
	if !v.Holds() {
		t.Errorf("expected that it holds: %v", v)
	}
	t.Log(v)
}

// A trace shows the shortest sequence of steps that breaks a rule.
func Example() {
	fmt.Println(model.Explore(&ownership.Model{
		Nodes:  2,
		Budget: ownership.Budget{Faults: 1},
		Flaw:   ownership.CertifiesBeforeKill,
		Only:   ownership.AtMostOne,
	}))
	// Output:
	// 410 states, 951 steps: two instances of the app run
	//   1. n1 claims the app
	//   2. n1 learns that it owns the app, and starts it
	//   3. the process of n1 is killed
	//   4. the death of the former process of n1 is certified
	//   5. the failover timeout passes
	//   6. n2 claims the app
	//   7. n2 learns that it owns the app, and starts it
}
