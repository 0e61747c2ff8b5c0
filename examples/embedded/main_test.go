package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"
)

// Wrong arguments and files give exit code 2 and one line of explanation.
func TestWrongArgumentsExitWithCode2(t *testing.T) {
	cookie := "-cookie-file=" + filepath.Join(t.TempDir(), "cookie")
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"-name", "node1", "-config", "cluster.yaml", cookie}, "embedded: invalid node options: "},
		{[]string{"-name", "node1@lxw", "-config", "missing.yaml", cookie}, "embedded: missing.yaml: "},
		{[]string{"-name", "node1@host.example", "-config", "cluster.yaml", cookie}, "embedded: invalid configuration: "},
	} {
		var out, errOut bytes.Buffer
		if code := run(t.Context(), tt.args, &out, &errOut); code != 2 || !strings.HasPrefix(errOut.String(), tt.want) {
			t.Errorf("%v: exit code %d, %q, want 2 and %q", tt.args, code, errOut.String(), tt.want)
		}
	}
}
