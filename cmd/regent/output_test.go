package main

import (
	"testing"

	"github.com/regent/regent/policy/status"
)

// An app's output may set colours on the node's terminal. All other escape codes are removed.
func TestAppOutputKeepsOnlyColourEscapes(t *testing.T) {
	for text, want := range map[string]string{
		"plain\ttext ü":         "plain\ttext ü",
		"\x1b[31mred\x1b[0m":    "\x1b[31mred\x1b[0m\x1b[0m",
		"\x1b]0;title\x07":      "\uFFFD]0;title\uFFFD",
		"\x1b[2J\x1b[6n":        "\uFFFD[2J\uFFFD[6n",
		"\rdb: another app":     "\uFFFDdb: another app",
		"\u009b2J and \x1b[1;2": "\uFFFD2J and \uFFFD[1;2",
	} {
		if got := keepOnlyColours(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
}

func TestAppOutputCanNotReverseALine(t *testing.T) {
	const text, want = "a\u202eb\u2067c\u200dא", "a\uFFFDb\uFFFDc\u200dא" // emoji need U+200D
	for _, got := range []string{status.PlainText(text), keepOnlyColours(text)} {
		if got != want {
			t.Errorf("got %+q, want %+q", got, want)
		}
	}
}
