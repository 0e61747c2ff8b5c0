package main

import (
	"os"
	"path/filepath"
	"testing"
)

// FuzzContext checks that reading any context file of the nats CLI either succeeds or returns an error
// with a reason.
func FuzzContext(f *testing.F) {
	for _, text := range []string{`{"description":"d","url":"nats://h","creds":"c","nkey":"n","user":"u","password":"p"}`, `{"url":7}`, `[]`, ``} {
		f.Add([]byte(text))
	}
	f.Setenv("XDG_CONFIG_HOME", f.TempDir())
	path, _ := contextPath("c")
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		s, _, err := loadContext(path)
		if err == nil && s.URL == "" && len(text) == 0 {
			t.Errorf("%+v out of nothing", s)
		}
		_, _, _ = newContext("c")
	})
}
