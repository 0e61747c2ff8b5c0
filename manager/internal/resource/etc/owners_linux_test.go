package etc

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// countRuns puts a script in front of a package manager. The result returns how often it has run since the last call.
func (m *machine) countRuns(program string) func() int {
	real, _ := exec.LookPath(program) // the test needs it
	m.write("/spy/"+program, fmt.Sprintf("#!/bin/sh\necho >>'%s/runs'\nexec '%s' \"$@\"\n", m.Root, real))
	if err := os.Chmod(m.Root+"/spy/"+program, 0o755); err != nil {
		m.t.Fatal(err)
	}
	m.t.Setenv("PATH", m.Root+"/spy:"+os.Getenv("PATH"))
	return func() int {
		runs, _ := os.ReadFile(m.Root + "/runs") // missing before the first run
		m.write("/runs", "")
		return len(runs)
	}
}

// expectOwners holds both ways together: a search for each file, and the index.
func (m *machine) expectOwners(of manager, want map[string]string) {
	m.t.Helper()
	newQuery := func() *query { return &query{manager: of, root: m.Root, known: new(answerCache).of(of, m.Root)} }
	listed := newQuery()
	listed.known.searches = searchesMax
	for file, owner := range want {
		bySearch, byIndex := newQuery().ownerOf(file), listed.ownerOf(file)
		if byIndex != bySearch || !slices.Contains(strings.Split(owner, " or "), bySearch) {
			m.t.Errorf("%s: the search finds %q and the index %q, want %q", file, bySearch, byIndex, owner)
		}
	}
	if len(listed.known.index.files) == 0 {
		m.t.Error("the index is empty")
	}
}

// expectFewRuns looks at a hundred units. The package web has every other one, and each has a program in a directory of its own.
func (m *machine) expectFewRuns(program string) {
	m.t.Helper()
	runs := m.countRuns(program)
	for i := range 100 {
		unit := &machine{Finder: Finder{Root: m.Root}, t: m.t}
		want := ""
		if i%2 == 0 {
			want = "/etc/web/added.conf"
		}
		unit.expect(Service{Packaged: []string{fmt.Sprintf("/lib/systemd/system/u%d.service", i), fmt.Sprintf("/opt/u%d/web", i)}}, want)
	}
	if n := runs(); n > 10 {
		m.t.Errorf("%s has run %d times", program, n)
	}
}

func everyOtherUnit() (files []string) {
	for i := 0; i < 100; i += 2 {
		files = append(files, fmt.Sprintf("/usr/lib/systemd/system/u%d.service", i))
	}
	return files
}

// addDeb enters a package into dpkg's database.
func (m *machine) addDeb(name, fields string, files ...string) {
	status, _ := os.ReadFile(m.Root + "/var/lib/dpkg/status") // missing before the first package
	m.write("/var/lib/dpkg/info/format", "1\n")
	m.write("/var/lib/dpkg/info/"+name+".list", strings.Join(files, "\n")+"\n")
	name, _, _ = strings.Cut(name, ":")
	m.write("/var/lib/dpkg/status", fmt.Sprintf("%sPackage: %s\nStatus: install ok installed\nVersion: 1\nMaintainer: m\nDescription: d\n%s\n\n", status, name, fields))
}

const anyProcessor = "Architecture: all"

func TestOwnersInDpkg(t *testing.T) {
	needs(t, "dpkg-query")
	m := newMachine(t, map[string]string{"/var/lib/dpkg/diversions": "/usr/bin/tool\n/usr/bin/tool.real\nwrapper\n/usr/bin/mine\n/usr/bin/mine.distrib\n:\n"})
	m.addDeb("web", anyProcessor, "/lib/old", "/usr/lib/new", "/usr/bin/[", `/lib/a\x2db.service`, "/opt/a b: c/ü*?", "/opt/[x]/y", "/usr/bin/mine", "/opt/both")
	m.addDeb("lib++1.0:amd64", "Architecture: amd64\nMulti-Arch: same", "/usr/lib/x/new", "/usr/opt/both")
	m.addDeb("tool", anyProcessor, "/usr/bin/tool")
	m.addDeb("wrapper", anyProcessor, "/usr/bin/tool")
	m.expectOwners(managers[0], map[string]string{
		"/lib/old": "web", "/usr/lib/old": "web", "/lib/new": "web", "/usr/lib/new": "web", "/lib/x/new": "lib++1.0", "/opt/both": "web", "/usr/opt/both": "lib++1.0",
		"/bin/[": "web", `/lib/a\x2db.service`: "web", "/opt/a b: c/ü*?": "web", "/opt/[x]/y": "web", "/lib/old/": "web",
		"/usr/bin/tool": "tool or wrapper", "/usr/bin/tool.real": "", "/usr/bin/mine": "web", "/usr/bin/mine.distrib": "",
		"/opt/x/y": "", "/lib/ol?": "", "/lib/*": "", "/etc/new": "", "/lib/ne": "",
	})
}

func TestAHundredUnitsAskDpkgTenTimes(t *testing.T) {
	needs(t, "dpkg-query")
	m := newMachine(t, packagedFiles)
	m.addDeb("web", anyProcessor, append(everyOtherUnit(), "/etc/web", "/usr/sbin/web")...)
	m.expectFewRuns("dpkg-query")

	s := Service{Packaged: []string{"/opt/u1/web"}}
	m.expect(s, "")
	m.addDeb("lib", anyProcessor, "/opt/u1/web", "/etc/lib")
	m.expect(s, "/etc/lib/lib.conf")
}

// addRPM enters a package with empty files into rpm's database.
func (m *machine) addRPM(name, fields string, files ...string) {
	m.t.Helper()
	var spec strings.Builder
	fmt.Fprintf(&spec, "Name: %s\nVersion: 1\nRelease: 1\nSummary: s\nLicense: l\nBuildArch: noarch\n%s\n%%description\n%%install\n", name, fields)
	for _, file := range files {
		fmt.Fprintf(&spec, "install -D -m 644 /dev/null '%%{buildroot}%s'\n", file)
	}
	fmt.Fprintf(&spec, "%%files\n\"%s\"\n", strings.Join(files, "\"\n\""))
	m.write("/package.spec", spec.String())
	script := `rpmbuild --quiet --dbpath "$2/db" --define "_topdir $2" -bb "$1/package.spec" && rpm --dbpath "$1/var/lib/rpm" --install --justdb --nodeps "$2"/RPMS/*/*.rpm`
	if out, err := exec.Command("sh", "-c", script, "sh", m.Root, m.t.TempDir()).CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
}

func TestOwnersInRPM(t *testing.T) {
	needs(t, "rpmbuild")
	m := newMachine(t, map[string]string{"/real/run": "", "/link": "->real"})
	m.addRPM("web", "Provides: /opt/provided /opt/claimed", "/lib/old", "/usr/lib/new", "/opt/a b: c/ü", "/opt/both", m.Root+"/real/run")
	m.addRPM("other", "", "/opt/both", "/opt/claimed", "/opt/x/new")
	m.expectOwners(managers[1], map[string]string{
		"/lib/old": "web", "/usr/lib/old": "web", "/lib/new": "web", "/opt/x/new": "other", "/opt/a b: c/ü": "web", m.Root + "/link/run": "web",
		"/opt/both": "web", "/opt/provided": "web", "/opt/claimed": "other", "/etc/new": "", "/opt/run": "", "/lib/ne": "",
	})
}

func TestAHundredUnitsAskRPMTenTimes(t *testing.T) {
	needs(t, "rpmbuild")
	m := newMachine(t, packagedFiles)
	m.addRPM("web", "", append(everyOtherUnit(), "/etc/web", "/usr/sbin/web")...)
	m.expectFewRuns("rpm")

	s := Service{Packaged: []string{"/opt/u1/web"}}
	m.expect(s, "")
	m.addRPM("lib", "", "/opt/u1/web", "/etc/lib")
	m.expect(s, "/etc/lib/lib.conf")
}
