package private

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAShadowThatACrashHasLeftIsAccepted(t *testing.T) {
	for inside, want := range map[string]error{"copies/.shadows/one/tree": nil, "copies/web/one": ErrUnsafe} {
		dir := filepath.Join(t.TempDir(), "node")
		if err := os.MkdirAll(filepath.Join(dir, inside), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink("nowhere", filepath.Join(dir, inside, "link")); err != nil {
			t.Fatal(err)
		}
		if _, err := Tree(dir); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", inside, err, want)
		}
	}
}
