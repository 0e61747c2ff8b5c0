package status

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/trouble"
)

var colour = lazy.Compile(`\x1b\[[0-9;]*m`)

// PlainText removes colours, and replaces invalid bytes and all control characters except tabs. That
// includes the characters that change the direction of text.
func PlainText(text string) string {
	if trouble.IsPrintableASCII(text) {
		return text
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\t' || unicode.Is(unicode.Bidi_Control, r) {
			return unicode.ReplacementChar
		}
		return r
	}, colour.ReplaceAllString(text, ""))
}

// Counted returns "1 server" or "3 servers".
func Counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if strings.HasSuffix(noun, "s") {
		return fmt.Sprintf("%d %ses", n, noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// OneLine removes line breaks and control characters: the text may come from any program.
func OneLine(s string) string { return trouble.OneLine(s) }

// Join is strings.Join for lists of names.
func Join[T ~string](names []T, separator string) string {
	var out []string
	for _, n := range names {
		out = append(out, string(n))
	}
	return strings.Join(out, separator)
}

// JoinFirst joins the first n names, and says how many more there are.
func JoinFirst[T ~string](names []T, n int, separator string) string {
	if len(names) <= n {
		return Join(names, separator)
	}
	return fmt.Sprintf("%s and %d more", Join(names[:n], separator), len(names)-n)
}
