//go:build !linux

package journal

import "os"

func identity(*os.File) string { return "" }
