package keys

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/testcookie"
)

func testCookie(t *testing.T, value string) cred.Cookie {
	t.Helper()
	c, err := cred.NewCookie(value, false)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// After a restart, the saved rotation state overrides the order of the cookie files.
func TestCookieRotationSurvivesARestart(t *testing.T) {
	a, b := testCookie(t, testcookie.Of("first")), testCookie(t, testcookie.Of("other"))
	dir := t.TempDir()
	open := func(own, also cred.Cookie) (*Cookies, error) {
		return OpenCookies(CookieSettings{Cluster: "c", Cookie: own, Also: also, Dir: dir, Log: slog.New(slog.DiscardHandler)})
	}
	expect := func(own, also cred.Cookie, want access.Cookies) {
		t.Helper()
		if got, err := open(own, also); err != nil || got.state != want {
			t.Errorf("it goes by %v (%v), want %v", got, err, want)
		}
	}
	save := func(before, now access.Cookies) {
		t.Helper()
		c, err := open(b, a)
		if err == nil {
			err = c.save(c.memory.After(before, now))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	x, y, none := a.Fingerprint("c"), b.Fingerprint("c"), cred.Cookie{}
	expect(a, b, access.Cookies{Use: x, Also: y}) // no rotation state is saved yet
	save(access.Cookies{Use: x, Also: y}, access.Cookies{Use: y, Also: x})
	expect(a, b, access.Cookies{Use: y, Also: x})
	expect(b, a, access.Cookies{Use: y, Also: x})
	save(access.Cookies{Use: y, Also: x}, access.Cookies{Use: y, Also: ""})
	expect(a, b, access.Cookies{Use: y, Also: ""})
	expect(b, a, access.Cookies{Use: y, Also: ""})
	expect(b, none, access.Cookies{Use: y, Also: ""})
	if _, err := open(a, none); !errors.Is(err, ErrCookieDropped) {
		t.Errorf("a cookie that was dropped: %v", err)
	}
	z := testCookie(t, testcookie.Of("third"))
	expect(z, b, access.Cookies{Use: z.Fingerprint("c"), Also: y}) // a cookie set by hand, unrelated to the saved rotation
	expect(b, z, access.Cookies{Use: y, Also: z.Fingerprint("c")})
	save(access.Cookies{Use: y, Also: ""}, access.Cookies{Use: y, Also: x}) // the dropped cookie is accepted again
	expect(b, a, access.Cookies{Use: y, Also: x})
	if f, err := open(b, a); err != nil || slices.Contains(f.memory.Dropped, x) {
		t.Errorf("it stays dropped: %+v, %v", f, err)
	}
}

// A node refuses to start with a damaged cookie.json.
func TestDamagedCookieFileIsRefused(t *testing.T) {
	for _, text := range []string{"", "{", `{"v":2,"use":"0123456789abcdef"}`, `{"v":1,"use":7}`} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, cookieFileName), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if f, err := OpenCookies(CookieSettings{Cluster: "c", Cookie: testCookie(t, testcookie.Of("first")), Dir: dir}); err == nil || !strings.Contains(err.Error(), cookieFileName) {
			t.Errorf("%q: %+v, %v", text, f, err)
		}
	}
}

func TestCookieOfTheFirstReleaseGetsAWarning(t *testing.T) {
	for value, want := range map[string]bool{"q3Zr8LxV0aNf-K2wYhB7tJc_Ue5mGdS9oPiC1vXkR4E": true, testcookie.Of("first"): false} {
		var log strings.Builder
		_, err := OpenCookies(CookieSettings{Cluster: "c", Cookie: testCookie(t, value), Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil || strings.Contains(log.String(), "regent cookie rotate") != want {
			t.Errorf("%s: %v, and the log says: %s", value, err, &log)
		}
	}
}
