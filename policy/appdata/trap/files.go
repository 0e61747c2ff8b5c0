package trap

// What does the name of a file say about it? No rule here opens a file: closing it would free the locks of an app in Go.

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	scratchTop = regexp.MustCompile(`^/(proc|sys|dev|run|tmp|var/(run|lock|tmp|log|cache|crash)|var/lib/(nginx|sss|systemd|containers/(cache|sigstore)))(/|$)`)
	scratchDir = regexp.MustCompile(`(?i)^\.?(logs?|te?mp|locks?|run|pids?|(.*[-_.])?caches?)$`)
	cacheDir   = regexp.MustCompile(`(?i)(^|[-_./])caches?/`)

	logFile  = regexp.MustCompile(`(?i)(^|[-_.])(log|logs|logfile|out|err|stdout|stderr|trace)([-_.][\d_.:T-]*\d)?(\.(old|current|txt|json|jsonl|gz|xz|zst|bz2))?$`)
	logName  = regexp.MustCompile(`(?i)^(errors?|access|debug|output)(\.txt|[-_.][\d_-]+(\.(txt|json))?)?$`)
	lockFile = regexp.MustCompile(`(?i)(^|[-_.])(lock|lockfile|lck|pid|pidfile|sock|socket|tmp|temp|swp|cache|pyc)$|^(core(\.\d+)?|erl_crash\.dump|ibtmp\d+)$|[-_.]cache\.`)

	// LevelDB, RocksDB and Kafka keep their data in files such as 000003.log. No date begins with a zero.
	segment  = regexp.MustCompile(`^0\d{5,}\.log$`)
	database = regexp.MustCompile(`(?i)\.(db|db3|sqlite3?|mdb|ldb|sst|rdb|aof|bolt|duckdb|ibd|dets)$|^(PG_VERSION|ibdata1|schema\.DAT)$`)
	maildir  = regexp.MustCompile(`(^|/)(cur|new)/\d+\.[^/]+$`)

	programFile = regexp.MustCompile(`(?i)\.(sh|py|pl|pm|rb|php|js|mjs|cjs|ts|lua|go|rs|c|h|erl|beam|exs?|jar|war|class|dll|so(\.[\d.]+)?|wasm|html?|css)$`)
	programDir  = regexp.MustCompile(`^(\.git|\.?venv|node_modules|site-packages|vendor|__pycache__)$`)
	binaryFile  = regexp.MustCompile(`(?i)(^|/)[^./]+$|\.(\d+|bin|exe|run|appimage|x86_64|amd64|arm64)$`) // if it is executable
	assetFile   = regexp.MustCompile(`^(assets|bin|build|dist|lib|public|share|src|static|templates)/`)
	ofUsers     = regexp.MustCompile(`(?i)upload|media|data|storage`)

	// People edit the first kind while an app runs. The second kind may as well be written by the app.
	settingsFile = regexp.MustCompile(`(?i)\.(conf|cfg|cnf|ini|toml|env|properties|service)$|^(config|settings|package|requirements|compose|README|LICENSE|VERSION|Makefile)\b`)
	textFile     = regexp.MustCompile(`(?i)\.(ya?ml|pem|crt|key|md)$|(^|/)\.[^/]*$`)
	shellFile    = regexp.MustCompile(`^\.(bash.*|z.*|profile|.*history|lesshst|viminfo|wget-hsts|selected_editor|git.*|sudo.*|erlang\.cookie)$`)

	// podman has its own records open beside a container. Only the volumes there are the app's.
	ofPodman = regexp.MustCompile(`/containers/storage(/|$)`)
	ofVolume = regexp.MustCompile(`^.*/volumes/[^/]+/_data`)
)

// IsScratch reports whether a directory is meant for logs, caches, locks or temporary files.
func IsScratch(dir string) bool {
	return scratchTop.MatchString(dir) || slices.ContainsFunc(strings.Split(dir, "/"), scratchDir.MatchString)
}

// isScratchFile is IsScratch for a file. Its path may be relative.
func isScratchFile(file string) bool {
	name := path.Base(file)
	switch {
	case scratchTop.MatchString(file):
		return true
	case ofPodman.MatchString(file) && !ofVolume.MatchString(file):
		return true
	case segment.MatchString(name):
		return false
	case database.MatchString(name) && !lockFile.MatchString(name): // apps also keep one in a directory such as run
		return cacheDir.MatchString(file)
	}
	return IsScratch(path.Dir(file)) || logFile.MatchString(name) || logName.MatchString(name) || lockFile.MatchString(name)
}

// IsDatabase reports whether the name alone proves that a file is state.
func IsDatabase(file string) bool {
	name := path.Base(file)
	return database.MatchString(name) || segment.MatchString(name) || maildir.MatchString(file)
}

// MaySkip reports whether a search for state can leave out a directory with this name.
// Backups are what jobs write, and the others are made by tools that a person has run.
func MaySkip(name string) bool {
	return scratchDir.MatchString(name) || programDir.MatchString(name) || slices.Contains([]string{"backup", "backups", ".ssh", ".gnupg", ".npm"}, name)
}

// systemDir matches the directories that no app has for itself.
var systemDir = regexp.MustCompile(`^/(s?bin|boot|etc|home|lib(64)?|media|mnt|opt|root|srv|usr(/local)?(/(s?bin|etc|games|lib|share|var))?|var(/(backups|lib(/private)?|local|opt|spool|www))?)?$`)

// IsSystemDir reports whether a directory has the files of many programs.
func IsSystemDir(dir string) bool { return systemDir.MatchString(dir) }

var installedDir = regexp.MustCompile(`^/(etc|usr/(local/)?(etc|lib|share))/`)

// IsInstalledDir reports whether people and packages usually change a directory, as with settings and certificates.
func IsInstalledDir(dir string) bool { return installedDir.MatchString(dir) }

// OwnedBelow returns the directories in which a service's user usually has its own.
func OwnedBelow() []string {
	return []string{"/var/lib", "/var/spool", "/var/local", "/var/opt", "/var/www", "/var", "/srv", "/opt", "/mnt", "/data", "/usr/local/var", "/"}
}

// The numbers of users on Debian and Red Hat. Those below 100, such as www-data, serve many programs.
const (
	firstServiceUser = 100
	firstPerson      = 1000
	nobody           = 65534
)

// IsServiceUser reports whether a package or an admin has made this user for one service.
func IsServiceUser(uid int) bool { return firstServiceUser <= uid && uid < firstPerson }

// MayBeOwnUser is IsServiceUser for a user that the app's settings name. useradd gives a service the number of a person by default.
func MayBeOwnUser(uid int) bool { return uid >= firstServiceUser && uid != nobody }

// Histories returns the files that show that somebody works in a home.
func Histories() []string { return []string{".bash_history", ".zsh_history", ".local/share/fish"} }
