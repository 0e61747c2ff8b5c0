package embedded

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/testcookie"
)

// FuzzMarker checks that a server refuses a data directory unless the marker file matches the server
// exactly.
func FuzzMarker(f *testing.F) {
	for _, text := range []string{
		`{"format":1,"mode":"clustered","name":"n","cluster":"c"}`, `{"format":2}`, `{"format":"1"}`, `null`, `[]`, ``,
	} {
		f.Add([]byte(text))
	}
	dir := f.TempDir()
	want := marker{Format: markerFormat, Mode: "standalone", Name: "n", Cluster: "c"}
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(filepath.Join(dir, markerFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		var found marker
		same := json.Unmarshal(text, &found) == nil && found == want
		if err := want.ensure(dir); (err == nil) != same || err != nil && !errors.Is(err, ErrModeChanged) {
			t.Errorf("%s: %v", text, err)
		}
	})
}

// A voter whose directory was removed while it ran fetches its copy again. At its next start it has its data.
func TestDiskIDOutlastsARemovedDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "nats")
	cookie, err := cred.NewCookie(testcookie.Of("disk"), false)
	authority, errDerive := cred.Derive(cookie, "default")
	if err := errors.Join(err, errDerive, os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	seed := func() []byte {
		seed, err := readDiskSeed(dir)
		if err != nil {
			t.Fatal(err)
		}
		return seed
	}
	s := &Server{options: Options{Name: "n@h", Authority: authority, DataDir: dir}, diskSeed: seed()}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := s.RestoreMarker(); err != nil || os.Mkdir(filepath.Join(dir, streamsDir), 0o700) != nil {
		t.Fatal(err)
	}
	if after := (&Server{diskSeed: seed()}).DiskID(); after == "" || after != s.DiskID() {
		t.Errorf("the ID was %q, and is %q", s.DiskID(), after)
	}
}
