package apps

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
)

func TestStampShowsEachEdit(t *testing.T) {
	dir := t.TempDir()
	top, included := filepath.Join(dir, "sys.config"), filepath.Join(dir, "part.config")
	if err := errors.Join(os.WriteFile(top, fmt.Appendf(nil, "[%q].", included), 0o600), os.WriteFile(included, []byte("[]."), 0o600)); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(os.ReadFile, top)
	if err != nil {
		t.Fatal(err)
	}
	last := stampOf(c, "cookie")
	if last == "" || stampOf(c, "cookie") != last || stampOf(c, "other") == last {
		t.Fatalf("the stamp %q must depend on the files and the cookie only", last)
	}
	for i, edit := range []func() error{
		func() error { return os.WriteFile(included, []byte("[ ]."), 0o600) },
		func() error { return os.Chtimes(top, time.Time{}, time.Unix(1, 0)) },
		func() error { return os.Remove(included) },
		func() error { return os.Remove(top) },
	} {
		err, before := edit(), last
		if last = stampOf(c, "cookie"); err != nil || last == before {
			t.Errorf("edit %d has not changed the stamp: %v", i, err)
		}
	}
	if last != "" {
		t.Errorf("without files the stamp is %q", last)
	}
}
