package manager

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/regent/regent/policy/audit"
)

// When a node is killed, or stops without a quorum, some of its events are not in the ledger yet.
// So each event is also written to a file in the data directory, and the next run of the node adds
// it to the ledger. journalNow has the events of this run, journalOld those of earlier runs.
const (
	journalNow  = "history.jsonl"
	journalOld  = "history-left.jsonl"
	journalMax  = 8 << 20         // bytes; events beyond this are not kept in the file
	retryEvents = 2 * time.Second // between two attempts to add old events to the ledger
)

// journal implements agent.Journal. The file is not synced: events survive a crash of the process,
// but not always a crash of the machine.
type journal struct {
	file *os.File
	size int
}

// openJournal moves the events of earlier runs to journalOld, and returns them.
func openJournal(dir string) (*journal, []audit.Event, error) {
	now, old := filepath.Join(dir, journalNow), filepath.Join(dir, journalOld)
	left := append(readJournal(old), readJournal(now)...)
	if err := writeJournal(old, left); err != nil {
		return nil, nil, fmt.Errorf("save the events of this node's earlier runs: %w", err)
	}
	f, err := os.OpenFile(now, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, fmt.Errorf("history: %w", err)
	}
	return &journal{file: f}, left, nil
}

// readJournal returns the events of a file. It skips lines that it can't read: a crash may have cut
// off the last one.
func readJournal(path string) (events []audit.Event) {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for size := 0; lines.Scan() && size < 2*journalMax; size += len(lines.Bytes()) {
		var e audit.Event
		if json.Unmarshal(lines.Bytes(), &e) == nil && e.Life != "" && e.N != 0 {
			events = append(events, e)
		}
	}
	return events
}

func writeJournal(path string, events []audit.Event) error {
	if len(events) == 0 {
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			return err
		}
		return nil
	}
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	for _, e := range events {
		if err := enc.Encode(e); err != nil {
			return err
		}
	}
	return os.WriteFile(path, b.Bytes(), 0o600)
}

// Add implements agent.Journal.
func (j *journal) Add(e audit.Event) error {
	if j.size > journalMax {
		return nil // the ledger's queue is full long before this
	}
	text, err := json.Marshal(e)
	if err != nil {
		return err
	}
	n, err := j.file.Write(append(text, '\n'))
	j.size += n
	return err
}

// Clear implements agent.Journal.
func (j *journal) Clear() error {
	j.size = 0
	return j.file.Truncate(0)
}

func (j *journal) Close() { _ = j.file.Close() }

// writeOldEvents adds the events of earlier runs to the ledger. It retries each one until that
// succeeds or ctx ends.
func (s *store) writeOldEvents(ctx context.Context, dir string, events []audit.Event) {
	for i := 0; i < len(events); {
		var err error
		if o := s.opened.Load(); o == nil {
			err = errNotOpen
		} else {
			_, err = o.ledger.Append(ctx, events[i])
		}
		if err == nil {
			i++
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryEvents):
		}
	}
	if err := os.Remove(filepath.Join(dir, journalOld)); err != nil && !os.IsNotExist(err) {
		s.log.Warn("delete the events of earlier runs", "err", err)
	}
}
