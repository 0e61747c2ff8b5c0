package access

import (
	"testing"
)

// During a cookie rotation, a node may be at most one step ahead of the other nodes.
func TestCookiesMayDifferByOneStep(t *testing.T) {
	old, both, turned, done := Cookies{"a", ""}, Cookies{"a", "b"}, Cookies{"b", "a"}, Cookies{"b", ""}
	order := []Cookies{old, both, turned, done}
	for i, from := range order {
		for j, to := range order {
			if want := i-j <= 1 && j-i <= 1; from.IsStepTo(to) != want {
				t.Errorf("%v to %v: a step is %v, want %v", from, to, from.IsStepTo(to), want)
			}
		}
		if from.IsStepTo(Cookies{"c", ""}) || from.IsStepTo(Cookies{"c", from.Use}) {
			t.Errorf("%v to a cookie that it does not accept", from)
		}
	}
	if both.IsStepTo(Cookies{"a", "c"}) {
		t.Error("one is accepted in place of another in one step")
	}
}
