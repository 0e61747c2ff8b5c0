package manager

import (
	"errors"
	"os"
	"reflect"
	"testing"
)

// FuzzState: what a node remembers is read whole or refused, and survives being
// written.
func FuzzState(f *testing.F) {
	for _, text := range []string{
		`{"v":1,"node":"n@h","identity":"x","seq":9,"apps":[{"app":"a","seen":1,"allotted":2},{"app":"b","seen":1,"allotted":2}],"denied":["a"]}`,
		`{"v":1,"node":"n@h","apps":[{"app":"b"},{"app":"a"}]}`, `{"v":2,"node":"n@h"}`, `{"v":1,"node":"other"}`, `{`, ``,
	} {
		f.Add([]byte(text))
	}
	state := openState(f.TempDir(), "n@h")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(state.path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		mem, err := state.Load()
		if err != nil {
			if !errors.Is(err, ErrState) {
				t.Error(err)
			}
			return
		}
		raw, err := encodeState("n@h", mem)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(state.path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if again, err := state.Load(); err != nil || !reflect.DeepEqual(again, mem) {
			t.Errorf("%s\nread as   %+v\nand again %+v, %v", text, mem, again, err)
		}
	})
}
