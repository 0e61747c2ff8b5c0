//go:build unix

package disk

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Writing to a pipe succeeds, but syncing a pipe fails. So an error proves that WriteSynced tries to
// sync.
func TestFileIsSynced(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(pipe, os.O_RDWR, 0) // O_RDWR, so that opening the pipe does not block
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := WriteSynced(pipe, []byte("state")); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("written without a sync: %v", err)
	}
	got := make([]byte, len("state"))
	if _, err := io.ReadFull(reader, got); err != nil || string(got) != "state" {
		t.Errorf("it has %q, %v", got, err)
	}
}
