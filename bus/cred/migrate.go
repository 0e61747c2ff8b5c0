package cred

import "golang.org/x/crypto/argon2"

// The cookies of the first release.

// FirstFingerprint returns the fingerprint that the first release gave to the cookie. It is in the data of
// that release. The call takes up to a second and 64 MiB.
func (c Cookie) FirstFingerprint() string {
	return fingerprint(argon2.IDKey([]byte(c.value()), []byte("regent cookie 1"), argonPasses, argonKiB, argonThreads, keyBytes))
}
