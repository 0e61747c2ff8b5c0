package main

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit"
)

func TestEventsAreWrittenInWholeLinesThatNoNoticeCanSplit(t *testing.T) {
	t.Parallel()
	var events []audit.Event
	for i := range 1000 {
		size := i % 90
		if i%400 < 2 {
			size = 2 * pipeAtomic
		}
		events = append(events, audit.Event{Time: time.Unix(int64(i), 0).UTC(), Type: audit.AppExited, Detail: strings.Repeat("<", size) + "\nü"})
	}
	for _, asJSON := range []bool{false, true} {
		var got, want bytes.Buffer
		for _, e := range events {
			if !asJSON {
				want.WriteString(eventLine(e) + "\n")
			} else if err := printJSON(&want, e); err != nil {
				t.Fatal(err)
			}
		}
		writes := 0
		err := printEvents(writerFunc(func(p []byte) (int, error) {
			if writes++; !bytes.HasSuffix(p, []byte("\n")) || len(p) > pipeAtomic && bytes.Count(p, []byte("\n")) > 1 {
				t.Errorf("a write of %d bytes: %.200q", len(p), p)
			}
			return got.Write(p)
		}), events, asJSON)
		if err != nil || got.String() != want.String() || writes > len(events)/10 {
			t.Errorf("JSON %v: %d bytes in %d writes, want %d bytes: %v", asJSON, got.Len(), writes, want.Len(), err)
		}
	}
	full := errors.New("the disk is full")
	for _, n := range []int{1, len(events)} {
		if err := printEvents(writerFunc(func([]byte) (int, error) { return 0, full }), events[:n], false); !errors.Is(err, full) {
			t.Errorf("%d events: %v", n, err)
		}
	}
}
