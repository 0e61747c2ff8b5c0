package trap

// What does the layout of a Linux machine say about a directory?

import (
	"path"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// home matches the homes of people.
const home = `(/home/[^/]+|/root)`

// webRoot is shared by sites, but a single site may also have it.
const webRoot = "/var/www"

var (
	sharedDir = lazy.Compile(`^/(s?bin|boot|etc(/(default|(ssl|pki|pki/tls)(/certs|/private)?))?|home|lib(64)?|media|mnt|opt|srv|` +
		`usr(/local)?(/(s?bin|etc|games|lib|libexec|share|var))?|var(/(backups|lib(/misc|/private)?|local|opt|spool|www))?)?$|` +
		`^` + home + `(/\.config|/\.local(/share|/state)?)?$`)

	// scratchTop matches the standard places for logs, caches and run-time files, and where nginx, systemd and podman have theirs.
	scratchTop = lazy.Compile(`^/(proc|sys|dev|run|tmp|var/(run|lock|tmp|log|cache|crash)|var/lib/(nginx|sss|systemd|containers/(cache|sigstore)))(/|$)`)

	// In these directories, the system keeps files for its users, or those of containers, whose users have other meanings.
	ofSystem = lazy.Compile(`^/(boot|snap|nix|(usr/)?(s?bin|lib(32|64|exec)?)|usr/(include|src)|etc/(ssh|systemd)|var/(backups|mail)|` +
		`var/spool/(cron|mail|postfix|exim4|mqueue[^/]*)|var/lib/(apt|dpkg|rpm|sudo|docker|containerd|containers|lxc|lxd|incus|machines|snapd|regent[^/]*))(/|$)`)

	// serviceDir matches the directory that a package makes for its service.
	serviceDir = lazy.Compile(`^/var/(lib|spool)/(private/)?[^/]+`)

	// ofLogin matches what useradd, a shell, an editor and ssh leave in any home, and the cache there.
	ofLogin = lazy.Compile(`^\.(cache|npm|ssh|gnupg|bash.*|zsh.*|zcompdump.*|profile|.*history|face(\.icon)?|lesshst|viminfo|wget-hsts|selected_editor|sudo_as_admin_successful|cloud-locale-test\.skip|erlang\.cookie)$`)

	// podman has its own records beside a container. Only the volumes there are the app's.
	ofPodman = lazy.Compile(`/containers/storage/.`)
	ofVolume = lazy.Compile(`^.*/volumes/[^/]+/_data`)

	installedDir = lazy.Compile(`^/(etc|usr/(local/)?(etc|lib|share))/`)
)

// IsSharedDir reports whether a directory has the files of many programs, so that no app may take it whole.
func IsSharedDir(dir string) bool { return sharedDir.MatchString(dir) }

// IsOfSystem reports whether a search by owner must stay out of a directory.
func IsOfSystem(dir string) bool { return ofSystem.MatchString(dir) }

// IsInstalledDir reports whether people and packages usually change a directory, as with settings and certificates.
func IsInstalledDir(dir string) bool { return installedDir.MatchString(dir) }

// NeverCounts reports whether a file or a directory is in a standard place for what no app must keep.
func NeverCounts(file string) bool {
	if ofPodman.MatchString(file) {
		isVolume := ofVolume.MatchString(file) || path.Base(file) == "volumes" || path.Base(path.Dir(file)) == "volumes"
		return !isVolume
	}
	return scratchTop.MatchString(file) || IsOfLogin(path.Base(file))
}

// IsOfLogin is the part of NeverCounts that a search must ask again for each name in a directory.
func IsOfLogin(name string) bool { return strings.HasPrefix(name, ".") && ofLogin.MatchString(name) }

// UsualParents returns the directories in which an admin usually makes one for a service.
func UsualParents() []string {
	return []string{"/var/lib", "/var/spool", "/var/local", "/var/opt", "/var/www", "/srv", "/opt", "/mnt", "/home", "/"}
}
