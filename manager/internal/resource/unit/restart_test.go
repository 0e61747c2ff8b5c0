package unit

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOwnRestart(t *testing.T) {
	root := t.TempDir()
	for path, text := range map[string]string{
		"lib/a.service": "Restart=always", "etc/a.service.d/zz-regent.conf": "Restart=no",
		"lib/b.service": "Restart=always", "etc/b.service": "#Restart=always\nRestartSec=3",
		"lib/c@.service": "[Service]\r\n Restart = on-failure\r\n",
		"lib/d.service":  "Restart=always", "etc/d.service.d/override.conf": "Restart=no",
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil || os.WriteFile(path, []byte(text), 0o600) != nil {
			t.Fatal("can't write", path)
		}
	}
	for name, want := range map[string]string{"a.service": "always", "b.service": "", "c@1.service": "on-failure", "d.service": "", "e.service": ""} {
		if got := ownRestart([]string{root + "/etc", root + "/lib"}, name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
