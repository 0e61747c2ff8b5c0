package remote

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestALongLineIsCutBetweenCharacters(t *testing.T) {
	for shift := range utf8.UTFMax {
		line := cutLine(strings.Repeat("a", shift) + strings.Repeat("😀", lineMax))
		if !utf8.ValidString(line) || !strings.HasSuffix(line, "😀…") || len(line) > lineMax+len("…") {
			t.Errorf("after %d letters, the line has %d bytes, and ends in %q", shift, len(line), line[len(line)-10:])
		}
	}
}
