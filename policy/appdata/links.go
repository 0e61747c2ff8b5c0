package appdata

// This file says which symbolic links in an app's data lead to files that would stay behind when the app moves.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Link is a symbolic link in an app's data.
type Link struct {
	Path    string
	Target  string // absolute, and without links
	Dangles bool   // the target does not exist
}

// Each machine has its own settings, programs, logs and caches. Debian's packages link to them from their data.
var ofEachMachine = lazy.Compile(
	`^/(boot|nix|proc|run|snap|sys|var/(cache|lock|log|run)|(usr/(local/)?)?(etc|include|s?bin|lib(32|64|exec)?|share))(/|$)`)

// A link to a missing file in these places, or with such a name, is left from a program that has ended.
var ofOneRun = lazy.Compile(`^(/dev/shm|/tmp|/var/tmp)/|\.(lock|pid|sock|socket)$`)

// Leaves reports whether the link may lead to data outside of the given directories, which have no links in their paths.
// A target that could not be data, such as /tmp as a whole, does not count.
func (l Link) Leaves(dirs []string) bool {
	if ofEachMachine.MatchString(l.Target) || CheckDir(l.Target) != "" {
		return false
	}
	if l.Dangles && ofOneRun.MatchString(l.Target) {
		return false
	}
	return !slices.ContainsFunc(dirs, func(dir string) bool { return Contains(dir, l.Target) })
}

const linksNamedMax = 3

// LinkWarning names the first links and counts the others. It is empty if there are none.
func LinkWarning(links []Link) string {
	if len(links) == 0 {
		return ""
	}
	var named []string
	for _, l := range links[:min(len(links), linksNamedMax)] {
		named = append(named, fmt.Sprintf("%q leads to %q", l.Path, l.Target))
	}
	list := strings.Join(named, ", ")
	if more := len(links) - len(named); more > 0 {
		list += fmt.Sprintf(", and %d more", more)
	}
	subject := "a link leads out of its data, and the files there"
	if len(links) > 1 {
		subject = "links lead out of its data, and the files there"
	}
	return fmt.Sprintf("%s would stay behind when the app moves: %s. Add their directory to data, or move them into the data",
		subject, list)
}
