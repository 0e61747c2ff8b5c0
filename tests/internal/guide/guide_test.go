package guide

import "testing"

func TestOnlyTheShownOutputMatches(t *testing.T) {
	steps := Opening("# Page\n```\n$ regent status\n…\nweb  running  regent@a  7s  0  regent@a  normal  1  4231  5s\n```\n## Later\n```\n$ regent stop web\n```\n").Steps
	if len(steps) != 1 || steps[0].Line != "regent status" {
		t.Fatalf("steps: %q", steps)
	}
	for output, want := range map[string]bool{
		"APP\nweb running regent@a 1m2s 0 regent@a normal 1 17 5s":  true,
		"web running regent@b 7s 0 regent@a normal 1 4231 5s":       false,
		"web running regent@a 7s 1 regent@a normal 1 4231 5s":       false,
		"web running regent@a 7s 0 regent@a normal 2 4231 5s":       false,
		"web running regent@a 7s 0 regent@a normal 1 4231 5s\nmore": false,
	} {
		if steps[0].Shows(output, false) != want || steps[0].Shows(output, true) {
			t.Errorf("%q: want %v after a success, and false after a failure", output, want)
		}
	}
}
