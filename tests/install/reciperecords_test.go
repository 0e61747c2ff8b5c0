//go:build linux

package install

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// record is a write that a service has acknowledged.
type record struct {
	number              int
	begun, acknowledged time.Time
}

// recordWriter is the client of a recipe. It writes one record after the other, and repeats none.
type recordWriter struct {
	mu      sync.Mutex
	records []record
	failure string // the last one
}

// startRecords knows the record 0, which is from before regent.
func startRecords(t *testing.T, hub *machine, write string) *recordWriter {
	w := &recordWriter{records: []record{{}}}
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() {
		for n := 1; t.Context().Err() == nil; n++ {
			begun := time.Now()
			out, err := hub.tryAs("root", fmt.Sprintf("export N=%d; timeout 15 sh -ec \"$(cat)\"", n), write)
			w.note(record{n, begun, time.Now()}, out, err)
			time.Sleep(300 * time.Millisecond)
		}
	})
	return w
}

func (w *recordWriter) note(r record, out string, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failure = fmt.Sprintf("%s\n%v", out, err)
		return
	}
	w.records = append(w.records, r)
}

func (w *recordWriter) all() []record {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.records)
}

func (w *recordWriter) forget(lost []record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.records = slices.DeleteFunc(w.records, func(r record) bool { return slices.Contains(lost, r) })
}

// awaitMore waits until the service has acknowledged a new record.
func (w *recordWriter) awaitMore(t *testing.T) {
	t.Helper()
	asked := time.Now()
	wait.Seeing(t, "the client writes a record", func() (string, bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.failure, len(w.records) > 0 && w.records[len(w.records)-1].begun.After(asked)
	})
}
