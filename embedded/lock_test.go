package embedded

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestLockNamesAPredecessorThatIsStillStopping(t *testing.T) {
	dir := t.TempDir()
	for range 2 { // the second holder must not inherit the mark of the first
		lock, err := LockDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := LockDir(dir); !errors.Is(err, ErrDataDirInUse) || errors.Is(err, ErrStillStopping) {
			t.Errorf("while it runs: %v", err)
		}
		MarkStopping(lock)
		want := fmt.Sprintf("its predecessor (pid %d) is still stopping", os.Getpid())
		if _, err := LockDir(dir); !errors.Is(err, ErrDataDirInUse) || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("while it stops: %v", err)
		}
		_ = lock.Close()
	}
}
