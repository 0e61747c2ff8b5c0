package main

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/regent/regent/internal/host/disk"
)

// startHint says how to start a node, for the way in which regent is installed here. It is empty if regent is not installed.
func startHint() string {
	exists := func(path string) bool { _, err := os.Stat(path); return err == nil }
	home, noHome := os.UserHomeDir()
	hasService := exists("/run/systemd/system") && slices.ContainsFunc([]string{"/etc", "/usr/lib", "/lib", "/usr/local/lib"}, func(dir string) bool {
		return exists(dir + "/systemd/system/regent.service")
	})
	switch own := filepath.Join(home, ".config", "regent"); {
	case hasService && disk.Missing(serviceCookie):
		return "this machine is in no cluster yet. For a new one, run: sudo regent init FILE. To join one, run on one of its machines: sudo regent invite"
	case hasService:
		return "the service does not run. Run: sudo systemctl start regent"
	case os.Getuid() == 0 && exists(serviceCookie):
		own = filepath.Dir(serviceCookie)
		fallthrough
	case noHome == nil && exists(filepath.Join(own, "cookie")):
		return "start the node with your supervisor. To see the line that it must run: regent init " + shellWords([]string{filepath.Join(own, "cluster.yaml")})
	}
	return ""
}
