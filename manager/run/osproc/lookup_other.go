//go:build !unix

package osproc

import (
	"os/exec"
	"path/filepath"
	"strings"
)

// lookPath returns the path of the program name, relative to dir. It searches the PATH of this
// process, not that of the command.
func lookPath(name, dir, _ string) (string, error) {
	if strings.ContainsAny(name, `/\`) && !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	file, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(file)
}
