package trap

// What does the name of a file suggest? A name never makes a search miss a file. It only tells a proof from a question,
// and fresh packages from first data. No rule here opens a file: closing it would free the locks of an app in Go.

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

var (
	scratchDir = lazy.Compile(`(?i)^\.?(logs?|te?mp|locks?|run|pids?|(.*[-_.])?caches?)$`)
	cacheDir   = lazy.Compile(`(?i)(^|[-_./])caches?/`)

	logFile  = lazy.Compile(`(?i)(^|[-_.])(log|logs|logfile|out|err|stdout|stderr|trace)([-_.][\d_.:T-]*\d)?(\.(old|current|txt|json|jsonl|gz|xz|zst|bz2))?$`)
	logName  = lazy.Compile(`(?i)^(errors?|access|debug|output)(\.txt|[-_.][\d_-]+(\.(txt|json))?)?$`)
	lockFile = lazy.Compile(`(?i)(^|[-_.])(lock|lockfile|lck|pid|pidfile|sock|socket|tmp|temp|swp|cache|pyc)$|^(core(\.\d+)?|erl_crash\.dump|ibtmp\d+)$|[-_.]cache\.`)

	// LevelDB, RocksDB and Kafka keep their data in files such as 000003.log. No date begins with a zero.
	segment = lazy.Compile(`^0\d{5,}\.log$`)
	mail    = lazy.Compile(`^\d+\..`)

	programFile = lazy.Compile(`(?i)\.(sh|py|pl|pm|rb|php|js|mjs|cjs|ts|lua|go|rs|c|h|erl|beam|exs?|jar|war|class|dll|so(\.[\d.]+)?|wasm|html?|css)$`)
	programDir  = lazy.Compile(`^(\.git|\.?venv|node_modules|site-packages|vendor|__pycache__)$`)
	binaryFile  = lazy.Compile(`(?i)(^|/)[^./]+$|\.(\d+|bin|exe|run|appimage|x86_64|amd64|arm64)$`) // if it is executable

	// People edit the first kind while an app runs. The second kind may as well be written by the app.
	settingsFile = lazy.Compile(`(?i)\.(conf|cfg|cnf|ini|toml|env|properties|service)$|^(config|settings|package|requirements|compose|README|LICENSE|VERSION|Makefile)\b`)
	textFile     = lazy.Compile(`(?i)\.(ya?ml|pem|crt|key|md)$|(^|/)\.[^/]*$`)
)

// IsScratch reports whether a directory is meant for logs, caches, locks or temporary files.
func IsScratch(dir string) bool {
	return scratchTop.MatchString(dir) || slices.ContainsFunc(strings.Split(dir, "/"), scratchDir.MatchString)
}

// IsScratchFile is IsScratch for a file. Its path may be relative.
func IsScratchFile(file string) bool {
	name := path.Base(file)
	switch {
	case scratchTop.MatchString(file):
		return true
	case segment.MatchString(name):
		return false
	case hasDatabaseName(name) && !lockFile.MatchString(name): // apps also keep one in a directory such as run
		return cacheDir.MatchString(file)
	}
	return IsScratch(path.Dir(file)) || logFile.MatchString(name) || logName.MatchString(name) || lockFile.MatchString(name)
}

// IsDatabase reports whether a file has the name of a database's.
func IsDatabase(file string) bool {
	name := path.Base(file)
	folder := path.Base(file[:len(file)-len(name)])
	isMail := (folder == "cur" || folder == "new") && mail.MatchString(name)
	return isMail || hasDatabaseName(name) || segment.MatchString(name)
}

// hasDatabaseName has no regular expression, because a search asks it for each file of a large tree.
func hasDatabaseName(name string) bool {
	switch strings.ToLower(path.Ext(name)) {
	case ".db", ".db3", ".sqlite", ".sqlite3", ".mdb", ".ldb", ".sst", ".rdb", ".aof", ".bolt", ".duckdb", ".ibd", ".dets":
		return true
	}
	return name == "PG_VERSION" || name == "ibdata1" || name == "schema.DAT"
}

func (f File) isProgram() bool {
	return programFile.MatchString(f.Path) || f.Mode&0o111 != 0 && binaryFile.MatchString(f.Path) && !IsDatabase(f.Path)
}

// isServiceUser reports whether Debian or Red Hat gives this number to the user of one service.
func isServiceUser(uid int) bool { return 100 <= uid && uid < 1000 }
