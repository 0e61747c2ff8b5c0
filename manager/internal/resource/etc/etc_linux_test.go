package etc

import (
	"crypto/md5"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/standby"
)

// machine has files below a directory. A text that begins with "->" makes a link.
type machine struct {
	Finder
	t *testing.T
}

func newMachine(t *testing.T, files map[string]string) *machine {
	m := &machine{Finder: Finder{Root: t.TempDir()}, t: t}
	for file, text := range files {
		m.write(file, text)
	}
	return m
}

func (m *machine) write(file, text string) {
	m.t.Helper()
	file = m.Root + file
	_ = os.Remove(file) // it may be new
	err := os.MkdirAll(filepath.Dir(file), 0o755)
	if target, isLink := strings.CutPrefix(text, "->"); err == nil && isLink {
		err = os.Symlink(target, file)
	} else if err == nil {
		err = os.WriteFile(file, []byte(text), 0o644)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) find(s Service) map[string]File {
	m.t.Helper()
	s.IsLeftOut = func(file string) bool { return isBelow(file, "/srv/data") }
	if s.HasWritten == nil {
		s.HasWritten = func(time.Time) bool { return false }
	}
	files, ok := m.Find(s)
	if !ok {
		m.t.Fatal("the search has failed")
	}
	return files
}

func (m *machine) expect(s Service, want string) {
	m.t.Helper()
	if got := slices.Sorted(maps.Keys(m.find(s))); !slices.Equal(got, strings.Fields(want)) {
		m.t.Errorf("got %q, want %s", got, want)
	}
}

var web = Service{Files: []string{"/etc/systemd/system/web.service.d", "/opt/web/*.env"}, Lines: []string{"--config=/etc/web/web.conf", "-k/etc/ssl/web.key", "/etc/ssl"}}

func TestSettingsOfAService(t *testing.T) {
	m := newMachine(t, map[string]string{
		"/etc/web/web.conf": "cert \"/etc/letsencrypt/live/site.pem\";\n# old /etc/ssl/other.pem\nusers /etc/passwd\ntrust /etc/ssl\ninclude /etc/more/*.conf;\nkey /srv/data/a.key",

		"/etc/web/web.conf~": "", "/etc/web/.web.conf.swp": "", "/etc/web/web.conf.dpkg-dist": "", "/etc/web/web.conf.rpmnew": "",
		"/etc/web/sites/on": "->../../../opt/site", "/opt/site": "", "/etc/web/broken": "->nowhere", "/etc/web/cycle": "->.", "/etc/web/up": "->..",
		"/etc/web/logs": "->../../var/log/web", "/var/log/web/access": "", "/etc/web/state": "->../../var/lib/web", "/var/lib/web/db": "",
		"/etc/web/uploads": "->../../srv/data", "/srv/data/a.key": "",
		"/etc/letsencrypt/live/site.pem": "->../archive/1.pem", "/etc/letsencrypt/archive/1.pem": "1", "/etc/letsencrypt/archive/2.pem": "2",
		"/etc/ssl/web.key": "", "/etc/ssl/other.pem": "", "/etc/passwd": "", "/etc/more/a.conf": "", "/etc/more/b.txt": "", "/opt/web/a.env": "",
		"/etc/systemd/system/web.service.d/limits.conf": "", "/etc/systemd/system/web.service.d/zz-regent.conf": "",
	})
	m.expect(web, `/etc/letsencrypt/live/site.pem /etc/more/a.conf /etc/ssl/web.key /etc/systemd/system/web.service.d/limits.conf
		/etc/web/sites/on /etc/web/web.conf /opt/web/a.env`)

	const certificate = "/etc/letsencrypt/live/site.pem"
	before := m.find(web)[certificate]
	m.write(certificate, "->../archive/2.pem")
	if m.find(web)[certificate] == before {
		t.Error("the renewed certificate has the old sum")
	}
}

func TestOnlyAChangedFileIsRead(t *testing.T) {
	m, s, reads := newMachine(t, map[string]string{"/etc/web/web.conf": "1", "/etc/web/other": "1"}), web, 0
	s.HasWritten = func(time.Time) bool { reads++; return reads > 2 }
	m.find(s)
	m.find(s)
	m.write("/etc/web/other", "22")
	if files := m.find(s); reads != 3 || !files["/etc/web/other"].Generated || files["/etc/web/web.conf"].Generated {
		t.Errorf("%d reads have found %v", reads, files)
	}
}

func TestTooManyFilesShareASum(t *testing.T) {
	m := newMachine(t, nil)
	for i := range standby.SettingsMax + 5 {
		m.write(fmt.Sprintf("/etc/web/%04d", i), "")
	}
	before := m.find(web)
	m.write("/etc/web/1003", "new")
	if after := m.find(web); len(after) != standby.SettingsMax || after[Rest] == before[Rest] {
		t.Errorf("%d sums, and the rest has %v", len(after), after[Rest])
	}
}

var packagedFiles = map[string]string{"/etc/web/added.conf": "", "/etc/default/web": "", "/etc/default/other": "", "/etc/logrotate.d/web": "", "/etc/lib/lib.conf": "", "/etc/runit/runsvdir/web": ""}

func needs(t *testing.T, program string) {
	if _, err := exec.LookPath(program); err != nil {
		t.Skip("SKIPPED: needs " + program)
	}
}

func TestDebianPackages(t *testing.T) {
	needs(t, "dpkg-query")
	m, status := newMachine(t, packagedFiles), ""
	for _, p := range [][3]string{
		{"web", "Depends: lib (>= 1), web-common (= 1), shell", "/sbin/web"},
		{"web-common", "Section: web", "/etc\n/etc/web\n/etc/default\n/etc/default/web\n/etc/logrotate.d/web\n/etc/runit\n/etc/runit/runsvdir"},
		{"lib", "Section: libs", "/etc/lib"},
		{"shell", "Essential: yes", "/bin/sh\n/etc/lib"},
	} {
		status += fmt.Sprintf("Package: %s\nStatus: install ok installed\nVersion: 1\nArchitecture: all\nMaintainer: m\nDescription: d\n%s\n\n", p[0], p[1])
		m.write("/var/lib/dpkg/info/"+p[0]+".list", p[2]+"\n")
	}
	m.write("/var/lib/dpkg/status", status)
	s := Service{Packaged: []string{"/etc/systemd/system/own.service", "/bin/sh", "/usr/sbin/web"}}
	m.expect(s, "/etc/default/web /etc/web/added.conf")

	t.Setenv("PATH", "") // a second query would find nothing
	m.expect(s, "/etc/default/web /etc/web/added.conf")

	m.write("/var/lib/dpkg/updates/tmp.i", "")
	if _, ok := m.Find(s); ok {
		t.Error("the search does not wait for dpkg")
	}
}

func TestAnUpgradeOfThePackageIsNoEdit(t *testing.T) {
	needs(t, "dpkg-query")
	const unitFile, conffile, ofUCF = "/lib/systemd/system/web.service", "/etc/web/web.conf", "/etc/web/more.conf"
	m := newMachine(t, map[string]string{"/var/lib/dpkg/info/web.list": unitFile + "\n" + conffile + "\n"})
	s := Service{Files: []string{unitFile}, Packaged: []string{unitFile}}
	install := func(version string) {
		m.write(unitFile, version)
		m.write(conffile, version)
		m.write(ofUCF, version)
		m.write("/var/lib/ucf/hashfile", fmt.Sprintf("%x  %s\n", md5.Sum([]byte(version)), ofUCF))
		m.write("/var/lib/dpkg/status", fmt.Sprintf("Package: web\nStatus: install ok installed\nVersion: %s\nArchitecture: all\nMaintainer: m\n"+
			"Conffiles:\n %s %x\nDescription: d\n\n", version, conffile, md5.Sum([]byte(version))))
	}
	install("1")
	m.find(s)
	install("1.1")
	if files := m.find(s); !files[unitFile].Generated || !files[conffile].Generated || !files[ofUCF].Generated {
		t.Errorf("the upgrade counts as an edit: %v", files)
	}
	for _, text := range []string{"an edit", "1.1"} { // the way back to the package's version is an edit too
		for _, file := range []string{conffile, ofUCF} {
			if m.write(file, text); m.find(s)[file].Generated {
				t.Errorf("%q in %s counts as an upgrade", text, file)
			}
		}
	}
}

func TestTheSearchWaitsForRPM(t *testing.T) {
	m := newMachine(t, map[string]string{"/var/lib/rpm/.rpm.lock": ""})
	m.find(web)
	lock, err := os.OpenFile(m.Root+"/var/lib/rpm/.rpm.lock", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lock.Close() }()
	if err := unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		t.Fatal(err)
	}
	if _, ok := m.Find(web); ok {
		t.Error("the search does not wait for rpm")
	}
}

func TestRPMPackages(t *testing.T) {
	needs(t, "rpmbuild")
	m, dir := newMachine(t, packagedFiles), t.TempDir()
	m.write("/web.spec", `Name: web
Version: 1
Release: 1
Summary: s
License: l
BuildArch: noarch
Requires: web-filesystem = 1
%description
%package filesystem
Summary: s
%description filesystem
%install
mkdir -p %{buildroot}/etc/web %{buildroot}/usr/sbin; touch %{buildroot}/usr/sbin/web %{buildroot}/etc/web/web.conf
%files
/usr/sbin/web
%files filesystem
/etc/web
`)
	script := `rpmbuild --quiet --dbpath "$2/db" --define "_topdir $2" -bb "$1/web.spec" && rpm --dbpath "$1/var/lib/rpm" --install --justdb --nodeps "$2"/RPMS/*/*.rpm`
	if out, err := exec.Command("sh", "-c", script, "sh", m.Root, dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s := Service{Packaged: []string{"/usr/sbin/web"}}
	m.expect(s, "/etc/web/added.conf")

	m.write("/etc/web/web.conf", "")
	if files := m.find(s); !files["/etc/web/web.conf"].Generated || files["/etc/web/added.conf"].Generated {
		t.Errorf("only web.conf is from the package: %v", files)
	}
}
