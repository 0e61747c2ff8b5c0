//go:build unix

package notify

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/audit/notice"
)

func TestCommandGetsTheTextUnchanged(t *testing.T) {
	const text = "http://localhost answers 503 for @all"
	var out strings.Builder
	err := Command([]string{"sh", "-c", `cat; echo "$REGENT_EVENT_TEXT"`}, &out)(t.Context(), notice.Notice{Text: text})
	if err != nil || strings.Count(out.String(), text) != 2 {
		t.Errorf("the command got %q: %v", out.String(), err)
	}
}
