package embedded

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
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
