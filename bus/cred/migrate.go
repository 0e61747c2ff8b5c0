package cred

import (
	"golang.org/x/crypto/argon2"

	"github.com/regent/regent/internal/lazy"
)

// The cookies of the first release.

// FirstFingerprint returns the fingerprint that the first release gave to the cookie. It is in the data of
// that release. The call takes up to a second and 64 MiB.
func (c Cookie) FirstFingerprint() string {
	return fingerprint(argon2.IDKey([]byte(c.value()), []byte("regent cookie 1"), argonPasses, argonKiB, argonThreads, keyBytes))
}

var (
	// firstForm matches a cookie of the first release: 256 bits in base64, without randomPrefix.
	firstForm = lazy.Compile(`^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$`)
	// words matches a text in which each capital begins a word, or which has only capitals.
	words = lazy.Compile(`^(?:(?:[A-Z][a-z][a-z_-]|[^A-Z])*.?|[^a-z]*)$`)
)

// madeByFirstRelease reports whether the first release may have generated a cookie. It refuses words, few different
// characters, and runs such as "abc" or "123". That also refuses about one random cookie in 100,000.
// A passphrase may still pass, so such a cookie does not count as random, and Derive stretches it.
func madeByFirstRelease(value string) bool {
	different, inRun := map[rune]bool{}, 0
	for i, c := range value {
		if different[c] = true; i > 0 && c == rune(value[i-1])+1 {
			inRun++
		}
	}
	return firstForm.MatchString(value) && !words.MatchString(value) && len(different) >= 22 && inRun < 8
}

// HasFirstForm reports whether a cookie has the form of the first release. Nobody can tell whether it is random.
func HasFirstForm(c Cookie) bool { return firstForm.MatchString(c.value()) }
