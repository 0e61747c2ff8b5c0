package cred

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/tests/kit/testcookie"
)

const human = "correct horse battery"

var good = testcookie.Of("good")

func mustCookie(t *testing.T, value string) Cookie {
	t.Helper()
	c, err := NewCookie(value, false)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCookiesOfTheFirstReleaseAreAccepted(t *testing.T) {
	source, refused := mathrand.NewChaCha8([32]byte{}), 0
	for range 100_000 {
		var random [32]byte
		_, _ = source.Read(random[:]) // never fails
		if !madeByFirstRelease(base64.RawURLEncoding.EncodeToString(random[:])) {
			refused++
		}
	}
	if refused > 3 {
		t.Errorf("%d of 100,000 random cookies are refused", refused)
	}
}

func TestNewCookieStrength(t *testing.T) {
	made := randomPrefix + strings.Repeat("aB3-_x9Z", 6)[:43]
	for _, tc := range []struct {
		name, value string
		insecure    bool
		want        error
	}{
		{"as regent makes them", made, false, nil},
		{"64 hexadecimal digits", good, false, nil},
		{"with a line end", good + "\r\n", false, nil},
		{"a digit is missing", good[1:], false, ErrCookieWeak},
		{"without the prefix", made[len(randomPrefix):], false, ErrCookieWeak},
		{"of the first release", "q3Zr8LxV0aNf-K2wYhB7tJc_Ue5mGdS9oPiC1vXkR4E", false, nil},
		{"words of that form", "The-Quick-Brown-Fox-Jumps-Over-The-Lazy-Dog", false, ErrCookieWeak},
		{"words and digits of that form", "My-Very-Secret-Regent-Cookie-For-Prod-2024A", false, ErrCookieWeak},
		{"capitals of that form", "THE-QUICK-BROWN-FOX-JUMPS-OVER-A-LAZY-DOG-0", false, ErrCookieWeak},
		{"the alphabet", "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQ", false, ErrCookieWeak},
		{"words", human, false, ErrCookieWeak},
		{"the same digit", strings.Repeat("0", 64), false, ErrCookieWeak},
		{"words, allowed", human, true, nil},
		{"empty", "", false, ErrCookieEmpty},
		{"empty is never allowed", "\n", true, ErrCookieEmpty},
	} {
		if _, err := NewCookie(tc.value, tc.insecure); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
	if _, err := NewCookie(strings.Repeat(good, 1000), true); err == nil {
		t.Error("a cookie of 64 kB was accepted")
	}
}

func TestPrintedSecretsAreRedacted(t *testing.T) {
	c := mustCookie(t, good)
	a, err := Derive(c, "default")
	if err != nil {
		t.Fatal(err)
	}
	seed, err := a.keys().users[Cluster].Seed()
	if err != nil {
		t.Fatal(err)
	}
	type box struct {
		Public  Cookie
		private Cookie
		a       *Authority
	}
	b := box{c, c, a}
	var out bytes.Buffer
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d"} {
		fmt.Fprintf(&out, verb+verb+verb+verb+"\n", c, a, b, &b)
	}
	js, err := json.Marshal(b)
	if err != nil {
		t.Fatal(err)
	}
	out.Write(js)
	for _, h := range []slog.Handler{slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil)} {
		slog.New(h).Info("x", "cookie", c, "authority", a, "box", b)
	}
	for _, secret := range []string{good, fmt.Sprintf("%x", good), string(seed), fmt.Sprintf("%x", c.root("default"))} {
		if strings.Contains(out.String(), secret) {
			t.Errorf("%q shows in\n%s", secret, out.String())
		}
	}
	if !strings.Contains(out.String(), redacted) {
		t.Error("nothing was redacted")
	}
}

func TestLoadCookieCreatesAMissingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cookie")
	got := make([]Cookie, 8)
	var wg sync.WaitGroup
	for i := range got {
		wg.Go(func() {
			c, err := LoadCookie(path, false)
			if err != nil {
				t.Error(err)
				return
			}
			got[i] = c
		})
	}
	wg.Wait()
	if t.Failed() {
		t.FailNow()
	}
	for _, c := range got {
		if c.value() != got[0].value() {
			t.Fatal("processes that start at once got different cookies")
		}
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode() != 0o400 {
		t.Errorf("mode is %v, %v", info.Mode(), err)
	}
	if v := got[0].value(); !looksRandom(v) {
		t.Errorf("the cookie has %d characters", len(v))
	}
	left, err := os.ReadDir(filepath.Dir(path))
	if err != nil || len(left) != 1 {
		t.Errorf("temporary files are left: %v, %v", left, err)
	}
}

func TestLoadCookieRefusesBadFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, value string, mode fs.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, tc := range []struct {
		path string
		want error
	}{
		{write("group", good, 0o640), ErrCookieReadable},
		{write("others", good, 0o404), ErrCookieReadable},
		{write("writable", good, 0o620), ErrCookieReadable},
		{write("empty", "\n", 0o400), ErrCookieEmpty},
		{write("weak", "short\n", 0o400), ErrCookieWeak},
		{write("words of that length", "the-quick-brown-fox-jumps-over-the-lazy-dog\n", 0o400), ErrCookieWeak},
		{write("few characters", "AbAbAbAbAbAbAbCdCdCdCdCdCdCdEfEfEfEfEfEfEfA\n", 0o400), ErrCookieWeak},
		{filepath.Join(dir, "missing", "cookie"), fs.ErrNotExist},
	} {
		_, err := LoadCookie(tc.path, false)
		if !errors.Is(err, tc.want) || !strings.Contains(err.Error(), tc.path) {
			t.Errorf("%s: got %v, want %v with the path", tc.path, err, tc.want)
		}
	}
	if _, err := LoadCookie(write("first release", "q3Zr8LxV0aNf-K2wYhB7tJc_Ue5mGdS9oPiC1vXkR4E\n", 0o400), false); err != nil {
		t.Error(err)
	}
	if _, err := LoadCookie(dir, false); err == nil {
		t.Error("a directory was read as a cookie")
	}
	c, err := LoadCookie(write("good", good+"\n", 0o600), false)
	if err != nil || c.value() != good {
		t.Errorf("got %v", err)
	}
}

// The same cookie gives unrelated keys in two clusters.
func TestClustersWithOneCookieShareNoKeys(t *testing.T) {
	for _, value := range []string{good, human} {
		c, err := NewCookie(value, true)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Equal(c.root("one"), c.root("two")) || c.Fingerprint("one") == c.Fingerprint("two") {
			t.Error("two clusters have the same root, or the same fingerprint")
		}
		one, err := Derive(c, "one")
		if err != nil {
			t.Fatal(err)
		}
		if f := c.Fingerprint("one"); one.Fingerprint() != f || len(f) != 16 {
			t.Errorf("fingerprints %q and %q", f, one.Fingerprint())
		}
	}
}

// A cluster may have derived its keys from a cookie with such additions, so they stay a part of it.
func TestAdditionsToACookieAreNamedAndKept(t *testing.T) {
	for text, want := range map[string]string{
		good + " \n":              "white space",
		good + "\n  \n":           "white space",
		"\n\t" + good:             "white space",
		good + "\u00a0":           "white space",
		good + "\u200b":           "invisible",
		"\ufeff" + good + "\r\n":  "byte order mark",
		"\xff\xfer\x00e\x00":      "UTF-16",
		`"` + good + `"`:          "quotes",
		good + "\n" + good + "\n": "more than one line",
	} {
		if _, err := NewCookie(text, false); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), good) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
		if c, err := NewCookie(text, true); err != nil || c.value() != strings.TrimRight(text, "\r\n") || !strings.Contains(c.Flaw(), want) {
			t.Errorf("%q is not kept as it is: %v", text, err)
		}
	}
	if c, err := NewCookie(good+"\r\n\r\n", false); err != nil || c.value() != good || c.Flaw() != "" {
		t.Errorf("line ends: %v", err)
	}
}
