// Package testcookie makes cookies for tests. They look like random cookies, so nodes accept them
// without a flag and derive keys from them quickly.
package testcookie

import (
	"crypto/sha256"
	"fmt"
)

// Of derives a cookie from a name. The same name always gives the same cookie,
// so the cookie is not secret.
func Of(name string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(name))) }
