package spool

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

// stuck is a writer that waits until its channel is closed.
type stuck struct {
	until chan struct{}
	io.Writer
}

func (s stuck) Write(p []byte) (int, error) { <-s.until; return s.Writer.Write(p) }

func TestStuckLogCostsOneShortWaitAndLaterNamesTheGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var q Queue
		var text strings.Builder
		out := stuck{make(chan struct{}), &text}
		log, began := q.Logger(slog.New(slog.NewTextHandler(out, nil))).With("a", 1).WithGroup("g"), time.Now()
		for n := range linesMax + 7 {
			log.Info("line", "n", n)
		}
		if took := time.Since(began); took != Patience {
			t.Errorf("logging took %v", took)
		}
		q.Flush()
		if q.Flush(); time.Since(began) != flushMax {
			t.Errorf("two flushes took %v", time.Since(began))
		}
		close(out.until)
		synctest.Wait()
		log.Info("last")
		lines := strings.Split(text.String(), "\n")
		for n, line := range lines[:linesMax] {
			if !strings.HasSuffix(line, fmt.Sprint("a=1 g.n=", n)) {
				t.Fatalf("line %d: %s", n, line)
			}
		}
		if rest := lines[linesMax:]; !strings.HasSuffix(rest[0], "lines=7") || !strings.Contains(rest[1], "msg=last") {
			t.Errorf("the last lines: %q", rest)
		}
	})
}

func TestFlushWaitsForASlowWriter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var text strings.Builder
		out := stuck{make(chan struct{}), &text}
		time.AfterFunc(time.Second, func() { close(out.until) })
		w, buffer := &Writer{To: out}, []byte("a")
		_, _ = w.Write(buffer)
		buffer[0] = 'b'
		_, _ = w.Write(buffer)
		if w.Flush(); text.String() != "ab" {
			t.Errorf("got %q", &text)
		}
	})
}
