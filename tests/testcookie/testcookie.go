// Package testcookie makes cookies for tests. They look like random cookies, so nodes accept them
// without a flag and derive keys from them quickly.
package testcookie

import (
	"crypto/sha256"
	"fmt"
)

// Of returns the same cookie for the same name. It is no secret.
func Of(name string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(name))) }
