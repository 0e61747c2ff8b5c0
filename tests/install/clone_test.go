//go:build linux

package install

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// lendGo gives Go, its modules and its build cache to the machines that this test boots afterwards. They have no Internet.
func lendGo(t *testing.T) {
	t.Helper()
	lent := filepath.Join(t.TempDir(), "..", "lent") // see testdata/boot.sh
	rig.Check(t, os.Mkdir(lent, 0o755))
	for _, name := range []string{"GOROOT", "GOMODCACHE", "GOCACHE"} {
		dir, err := exec.Command("go", "env", name).Output()
		rig.Check(t, err, os.Symlink(strings.TrimSpace(string(dir)), filepath.Join(lent, name)))
	}
}

// withLentGo returns the lines that put Go into the user's PATH. They have the settings of bin/packages, so that the cache fits.
func withLentGo(t *testing.T) string {
	t.Helper()
	program, err := buildinfo.ReadFile(rig.Path("bin/" + runtime.GOARCH + "/regent"))
	rig.Check(t, err)
	cgo := "0"
	for _, s := range program.Settings {
		if s.Key == "CGO_ENABLED" {
			cgo = s.Value
		}
	}
	return fmt.Sprintf("export PATH=/lent/GOROOT/bin:$PATH GOMODCACHE=/lent/GOMODCACHE GOCACHE=/lent/GOCACHE GOPROXY=off GOFLAGS='%s' CGO=%s\n",
		os.Getenv("GOFLAGS"), cgo)
}

// makeClone gives the user the source, and removes the packages that boot has brought. The system keeps no Go of its own.
const makeClone = `rm -f regent_* /usr/bin/go /usr/local/bin/go
mkdir regent
tar -C /src --exclude=./bin --exclude=./.git -c . | tar -C regent -x
chown -R tester: regent
chown tester /lent/* /lent/GOCACHE/??`

// hide moves a program out of the PATH, until the returned function is called.
func (m *machine) hide(t *testing.T, program string) (restore func()) {
	t.Helper()
	path := m.run(t, "command -v "+program)
	m.asRoot(t, "mv "+path+" "+path+".hidden")
	return func() { m.asRoot(t, "mv "+path+".hidden "+path) }
}

// installFromClone follows the first step of docs/install.md, with the rpm on b.
func (p *page) installFromClone(t *testing.T) {
	t.Helper()
	a, b, c := p.machines["a"], p.machines["b"], p.machines["c"]
	blocks := p.take(t, "1. Install the program", 2)
	forThisProcessor := strings.NewReplacer("amd64", runtime.GOARCH)
	build, copies, _ := strings.Cut(forThisProcessor.Replace(blocks[0]), "\n")
	install := forThisProcessor.Replace(blocks[1])
	a.asRoot(t, makeClone)
	a.lacksToolsFor(t, build)

	out, err := a.tryFor(10*time.Minute, "tester", withLentGo(t)+"cd regent; "+build) // without a fitting cache, it takes minutes
	if err != nil {
		t.Fatalf("a$ %s\n%s\n%v", build, out, err)
	}
	contains(t, out, "sudo dpkg -i", "sudo regent init FILE")
	equal(t, "root's files in the clone", a.run(t, "find regent ! -user tester"), "")

	// The machines have no sshd, so the test carries the files over.
	for line := range strings.Lines(copies) {
		var file, host string
		_, err := fmt.Sscanf(line, "scp %s %s", &file, &host)
		rig.Check(t, err)
		m, script := p.machines[strings.TrimSuffix(host, ":")], install
		if m == b {
			file, script = forRPM(t, file), forRPM(t, install)
		}
		m.run(t, "rm -f regent_*; cat >"+filepath.Base(file), readFile(t, "/proc/"+a.pid+"/root/home/tester/regent/"+file))
		m.run(t, script)
	}
	const program = "cksum </usr/bin/regent"
	built := a.run(t, "cksum <regent/bin/"+runtime.GOARCH+"/regent")
	for _, m := range []*machine{a, b, c} {
		equal(t, "the program on "+m.name, m.run(t, program), built)
	}

	t.Log("the last step of make install, where rpm manages the machine and has another build of this version")
	lastStep := "/src/packaging/install.sh regent_linux_" + runtime.GOARCH
	defer b.hide(t, "dpkg")()
	b.asRoot(t, "mv regent_*.rpm built.rpm; rpm -e regent; rpm -U /src/bin/packages/*_"+runtime.GOARCH+".rpm; mv built.rpm regent_linux_"+runtime.GOARCH+".rpm")
	restore := b.hide(t, "sudo")
	b.fails(t, lastStep, "run as root: rpm -U")
	b.asRoot(t, lastStep)
	restore()
	contains(t, b.run(t, lastStep), "sudo rpm -U")
	equal(t, "the program and the number of packages", b.run(t, program+"; sudo rpm -q regent | wc -l"), built+"\n1")
}

// lacksToolsFor runs "make install" on a machine that lacks something. The command must say so, and build nothing.
func (m *machine) lacksToolsFor(t *testing.T, build string) {
	t.Helper()
	build = "cd regent; " + build
	m.fails(t, build, "There is no Go in your PATH.\nInstall Go 1.26 or later")
	m.fails(t, "sudo sh -c '"+build+"'", "without sudo")
	m.run(t, "mkdir old; cat >old/go; chmod +x old/go", "#!/bin/sh\n[ $2 != GOVERSION ] || echo go1.19.8\n")
	m.fails(t, "PATH=$PWD/old:$PATH; "+build, "is Go 1.19.8, which is too old")
	defer m.hide(t, "dpkg")()
	defer m.hide(t, "rpm")()
	m.fails(t, withLentGo(t)+build, "Neither dpkg nor rpm")
	m.run(t, "test ! -e regent/bin")
}
