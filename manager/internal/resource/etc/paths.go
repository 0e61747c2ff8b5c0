package etc

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Which paths are settings of a service? These rules have no I/O.

// leftover matches what editors, package managers and regent leave beside the settings.
var leftover = lazy.Compile(`^(\.#.*|#.*#|.*~|\..*\.sw[a-p]|\.git|\.regent-.*|zz-regent\.conf|.*\.set-aside-.*|` +
	`.*\.(dpkg-[a-z]+|ucf-[a-z]+|rpm(new|save|orig)|bak|old|orig|save|tmp|lock|pid|log))$`)

func isLeftover(name string) bool { return leftover.MatchString(name) }

// ofMachine are the files that describe the machine, although services name them.
var ofMachine = strings.Fields(`/etc/hosts /etc/hostname /etc/mailname /etc/machine-id /etc/resolv.conf /etc/passwd /etc/group /etc/shadow /etc/gshadow
	/etc/fstab /etc/mtab /etc/localtime /etc/os-release /etc/ld.so.cache /etc/regent /etc/ssl/certs/ca-certificates.crt /etc/pki/ca-trust/extracted
	/run /var/run /proc /sys /dev /tmp /var/tmp /var/log /var/cache /var/spool`)

func isOfMachine(file string) bool {
	return slices.ContainsFunc(ofMachine, func(dir string) bool { return isBelow(file, dir) })
}

// isBelow is also true for the directory itself.
func isBelow(file, dir string) bool {
	rest, has := strings.CutPrefix(file, dir)
	return has && (rest == "" || rest[0] == '/' || dir == "/")
}

// mayHoldSettings is false where a link leads to the state or the modules of a service, as in /etc/httpd, or to all certificates.
func mayHoldSettings(dir string) bool {
	isSystem := slices.ContainsFunc([]string{"/var", "/lib", "/lib64", "/usr/lib", "/usr/lib64", "/usr/share"}, func(d string) bool { return isBelow(dir, d) })
	return !isSystem && !slices.Contains([]string{"/", "/etc", "/usr", "/etc/ssl/certs", "/etc/pki/tls/certs"}, dir)
}

// sharedDirs are the directories in /etc to which many packages add a file. All that end in ".d" count too.
var sharedDirs = strings.Fields(`alternatives apm apparmor apt avahi cron.daily cron.hourly cron.monthly cron.weekly dbus-1 default dhcp dpkg emacs
	fail2ban firewalld init kernel letsencrypt logcheck monit munin needrestart network NetworkManager networkd-dispatcher opt pki pm polkit-1 ppp
	resolvconf runit security selinux skel ssl sv sysconfig systemd udev ufw X11 xdg`)

// topOf returns the entry of /etc that has the file, and whether other programs keep their files there too.
func topOf(file string) (top string, isShared bool) {
	name, _, _ := strings.Cut(strings.TrimPrefix(file, "/etc/"), "/")
	return "/etc/" + name, slices.Contains(sharedDirs, name) || strings.HasSuffix(name, ".d")
}

// settingsOfPackage returns the paths to compare, among those of a package. Its hooks for other programs, as for logrotate, are none.
func settingsOfPackage(name string, files []string) (paths []string) {
	for _, file := range files {
		if !strings.HasPrefix(file, "/etc/") {
			continue
		}
		top, isShared := topOf(file)
		if !isShared || strings.TrimSuffix(top, ".d") == "/etc/"+stemOf(name) || top == "/etc/my.cnf.d" {
			paths = append(paths, top)
		} else if slices.Contains([]string{"/etc/default", "/etc/sysconfig"}, path.Dir(file)) {
			paths = append(paths, file)
		}
	}
	return paths
}

// stemOf returns what the packages of one service have in common: "nginx" for nginx-common.
func stemOf(name string) string {
	stem, _, _ := strings.Cut(name, "-")
	return stem
}

var absolutePath = lazy.Compile(`(?:^|[\s"'=:,(<]|^-\w)(/[\w@+*./-]+)`)

func pathsIn(text string) (paths []string) {
	for _, found := range absolutePath.FindAllStringSubmatch(text, -1) {
		paths = append(paths, path.Clean(found[1]))
	}
	return paths
}

// namedByCommands returns the directories in /etc that the lines name. In a shared directory, only the named path counts.
func namedByCommands(lines []string) (paths []string) {
	for _, line := range lines {
		for _, file := range pathsIn(line) {
			top, isShared := topOf(file)
			switch inEtc := strings.HasPrefix(file, "/etc/"); {
			case inEtc && !isShared:
				paths = append(paths, top)
			case inEtc && file != top, isCertificate(file):
				paths = append(paths, file)
			}
		}
	}
	return paths
}

// namedBySettings returns the files in /etc that a text names outside its comments, and the certificates and keys anywhere.
func namedBySettings(text string) (paths []string) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(strings.TrimSpace(line), "#")
		if !strings.Contains(line, "/") || strings.HasPrefix(line, ";") || strings.HasPrefix(line, "//") {
			continue
		}
		for _, file := range pathsIn(line) {
			if strings.HasPrefix(file, "/etc/") || isCertificate(file) {
				paths = append(paths, strings.Clone(file)) // the text may be large
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

func isCertificate(file string) bool {
	return slices.Contains([]string{".pem", ".crt", ".cer", ".key"}, path.Ext(file))
}
