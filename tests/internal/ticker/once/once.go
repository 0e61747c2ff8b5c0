// Package once stands for a library whose init function can't run twice, as one that opens a port.
package once

import "os"

func init() {
	if file := os.Getenv("ONCE"); file != "" && os.Mkdir(file, 0o700) != nil {
		os.Exit(3)
	}
}
