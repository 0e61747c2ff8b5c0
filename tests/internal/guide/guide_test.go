package guide

import "testing"

func TestOnlyTheShownOutputMatches(t *testing.T) {
	steps := Opening("# Page\n```\n$ regent status\n…\nweb  running  regent@a  1  7s  4231  0\n```\n## Later\n```\n$ regent stop web\n```\n").Steps
	if len(steps) != 1 || steps[0].Line != "regent status" {
		t.Fatalf("steps: %q", steps)
	}
	for output, want := range map[string]bool{
		"APP\nweb running regent@a 1 1m2s 17 0":  true,
		"web running regent@b 1 7s 4231 0":       false,
		"web running regent@a 2 7s 4231 0":       false,
		"web running regent@a 1 7s 4231 0\nmore": false,
	} {
		if steps[0].Shows(output, false) != want || steps[0].Shows(output, true) {
			t.Errorf("%q: want %v after a success, and false after a failure", output, want)
		}
	}
}
