package samehost

import (
	"errors"
	"testing"
)

func TestHangingWriteBlocksNeitherStartNorEnd(t *testing.T) {
	t.Parallel()
	g, err := CreateGroups(t.TempDir(), "run")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	g.mu.Lock() // as during a write that hangs
	defer g.mu.Unlock()
	group := Group{PGID: 4242, StartTime: 1, App: "web"}
	if err := g.Add(group); !errors.Is(err, ErrDiskHangs) {
		t.Errorf("Add: %v", err)
	}
	g.Remove(group)
}
