package trap

// Which files in an app's first data may a package have made? appdata.Rivals needs that.

import (
	"path"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Origin says who may have filled a directory on a machine where the app has never served.
type Origin int

// The origins.
const (
	ByAdmin   Origin = iota // no package puts files there
	ByPackage               // it prepares the state of its service
	InEtc                   // it brings or generates settings
)

// OriginOf judges a directory by its path, its owner, and by whether a package has brought the app's unit.
func OriginOf(dir string, hasPackagedUnit bool, owner int) Origin {
	switch {
	case strings.HasPrefix(dir, "/etc/"):
		return InEtc
	case strings.HasPrefix(dir, "/var/") && !ofVolume.MatchString(dir) && (hasPackagedUnit || isServiceUser(owner)):
		return ByPackage
	}
	return ByAdmin
}

var welcomePage = lazy.Compile(`<title>\s*(Welcome to nginx!|Apache2 \w+ Default Page|Welcome page<|Caddy works!)`)

// IsWelcomePage reports whether a file is the page that the script of a web server's package installs. No package lists it.
func IsWelcomePage(file string, content func() []byte) bool {
	name := path.Base(file)
	return strings.HasPrefix(name, "index.") && strings.HasSuffix(name, ".html") && welcomePage.Match(content())
}

// ofRun matches what PostgreSQL and MariaDB make anew, depending on how long they have run, and how they have stopped.
var ofRun = lazy.Compile(`(^|/)(pg_internal\.init|postmaster\.opts|pg_stat/[^/]+|ib_buffer_pool|aria_log\.\d+|mysql_upgrade_info|\d+_(fsm|vm))$`)

// At each stop, Redis and Mosquitto write a file that has at most emptyDump bytes if they have nothing to keep.
var dump = lazy.Compile(`(\.rdb|mosquitto\.db)$`)

const emptyDump = 96

// Counts reports whether a file may tell one set of data from another. Its path is relative, and its content may be missing.
func (o Origin) Counts(f File, content []byte) bool {
	isUnpacked := o == InEtc && f.Changed.Nanosecond() == 0 // dpkg and rpm keep whole seconds, which no edit does
	isWelcome := IsWelcomePage(f.Path, func() []byte { return content })
	isEmpty := f.Size == 0 || dump.MatchString(f.Path) && f.Size <= emptyDump
	isMadeAnew := IsScratchFile(f.Path) || ofRun.MatchString(f.Path)
	return !isUnpacked && !isWelcome && !isEmpty && !isMadeAnew
}

// IsInstalled reports whether a file looks like a part of a program or of its settings, which an admin puts on all machines.
func (f File) IsInstalled() bool {
	isOfTool := func(name string) bool { return programDir.MatchString(name) }
	for name := range strings.SplitSeq(path.Dir(f.Path), "/") {
		if isOfTool(name) {
			return true
		}
	}
	return f.isProgram() || settingsFile.MatchString(path.Base(f.Path)) || textFile.MatchString(f.Path)
}
