package journal

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

func TestOnlyTheJournalGetsPrioritiesAndTerseLines(t *testing.T) {
	type name string
	logged := func(stream string) (text, json string) {
		t.Setenv("JOURNAL_STREAM", stream)
		var a, b strings.Builder
		for _, h := range []slog.Handler{TextHandler(&a, nil), JSONHandler(&b, nil)} {
			slog.New(h).With("app", name("")).Warn("failed", "epoch", 0, "from", "", "code", 0, "detail", "x\n<0>level=ERROR")
		}
		return a.String(), b.String()
	}
	if text, json := logged(identity(os.Stderr)); text != `<4>level=WARN msg=failed code=0 detail="x\n<0>level=ERROR"`+"\n" || !strings.HasPrefix(json, `<4>{"time":`) {
		t.Errorf("the journal gets:\n%s%s", text, json)
	}
	if text, json := logged("1:1"); !strings.HasPrefix(text, "time=") || !strings.Contains(text, `app=""`) || json[0] != '{' {
		t.Errorf("another reader gets:\n%s%s", text, json)
	}
}
