package cred

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// FuzzCookieFile checks that loading any file returns either a cookie or an error. The error must not
// reveal the file's content.
func FuzzCookieFile(f *testing.F) {
	for _, text := range []string{"correct horse battery staple", "short\n", "\r\n", "", strings.Repeat("x", cookieBytesMax+1)} {
		f.Add([]byte(text))
	}
	path := filepath.Join(f.TempDir(), "cookie")
	f.Fuzz(func(t *testing.T, text []byte) {
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, insecure := range []bool{false, true} {
			c, err := LoadCookie(path, insecure)
			if err == nil {
				if _, err := NewCookie(c.value(), insecure); err != nil {
					t.Errorf("%q is a cookie of the file, and none by itself: %v", text, err)
				}
				continue
			}
			if secret := strings.TrimRight(string(text), "\r\n"); len(secret) >= 8 && strings.Contains(err.Error(), secret) {
				t.Errorf("the error shows the cookie: %v", err)
			}
		}
	})
}

// FuzzImport checks that a warden gets a login or an error, whatever its node sends.
func FuzzImport(f *testing.F) {
	for _, text := range []string{
		`{"Server":"nats://h:4222","Embedded":true,"Roots":["AAAA"]}`, `{"Creds":"/no/such/file"}`, `{"User":"a","Password":"b"}`, `{"Roots":["%zz"]}`, `{"Roots":["AAAA","BBBB"]}`, `{}`,
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := Import(text, "c")
		if err != nil {
			return
		}
		none, _ := Access{}.Options("warden")
		if opts, err := a.Options("warden"); (a.Cookie() != nil || a.HasLogin()) && err == nil && len(opts) == len(none) {
			t.Errorf("%s: no way to log in, and no error", text)
		}
	})
}
