package vm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

// network is one of the lab's three networks. In network N, the machines a and b and the arbiter c have 10.0.N.1, .2 and .3.
type network int

const (
	regentNetwork network = iota
	drbdNetwork
	commandNetwork
)

var networks = []network{regentNetwork, drbdNetwork, commandNetwork}

func (n network) bridge() string          { return fmt.Sprintf("switch%d", n) }
func (n network) address(host int) string { return fmt.Sprintf("10.0.%d.%d", n, host) }

const arbiterNumber = 3

// patience only ends a test that has failed. The emulation is slow, and its clock runs on while the host is busy.
const patience = 4 * time.Minute

// lab has two virtual machines with Debian and systemd. The arbiter is a plain process of the user nobody.
type lab struct {
	t     *testing.T
	dir   string
	image string
	net   namespace
	a, b  *machine
}

// newLab boots both machines. They have regent's service, but don't run it before [lab.startCluster].
func newLab(t *testing.T) *lab {
	t.Helper()
	if !*enabled {
		t.Skip("SKIPPED: run make vm")
	}
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: the lab needs root")
	}
	dir, err := os.MkdirTemp("", "regent-lab") // the user nobody can't enter t.TempDir
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, os.Chmod(dir, 0o755))
	l := &lab{t: t, dir: dir, image: image(t), net: newNamespace(t, "c")}
	t.Cleanup(l.checkLogs)

	l.host(`mkdir first
install "$1" first/regent
install "$2" first/init
cp "$3" "$4/busybox" "$4/virtio_blk.ko" first
(cd first; find . | ./busybox cpio -o -H newc >../initramfs)
truncate -s 1G shared.disk
ip link set lo up`, rig.Regent(t), rig.Path("tests/vm/testdata/init.sh"), rig.Path("packaging/regent.service"), l.image)
	for _, n := range networks {
		// Without an address of its own, a bridge changes it when a link is cut.
		l.host(`ip link add "$1" address "$2" up type bridge; ip address add "$3/24" dev "$1"`, n.bridge(), mac(n, arbiterNumber), n.address(arbiterNumber))
	}
	l.a = newMachine(l, "a", 1)
	l.b = newMachine(l, "b", 2)
	l.a.powerOn()
	l.b.powerOn()
	l.a.awaitBoot()
	l.b.awaitBoot()
	return l
}

func mac(n network, host int) string { return fmt.Sprintf("02:00:00:00:%02d:%02d", n, host) }

func (l *lab) machines() []*machine { return []*machine{l.a, l.b} }

// host runs a script in the lab's directory and network, outside of the machines.
func (l *lab) host(script string, args ...string) {
	l.t.Helper()
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = l.dir
	if out, err := l.net.output(cmd); err != nil {
		l.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
}

// read returns a file of the lab's directory.
func (l *lab) read(name string) string {
	l.t.Helper()
	text, err := os.ReadFile(filepath.Join(l.dir, name))
	must(l.t, err)
	return strings.ReplaceAll(string(text), "\r", "")
}

// background starts a process whose output is added to a file of the lab's directory. It returns a function that kills the process.
func (l *lab) background(cmd *exec.Cmd, log string) (kill func()) {
	l.t.Helper()
	file, err := os.OpenFile(filepath.Join(l.dir, log), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(l.t, err)
	defer func() { _ = file.Close() }()
	cmd.Dir = l.dir
	cmd.Stdout = file
	cmd.Stderr = file
	must(l.t, l.net.start(cmd))
	kill = func() {
		// Both fail if the process has ended before.
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	l.t.Cleanup(kill)
	return kill
}

// await repeats a step until it succeeds, and returns its output.
func (l *lab) await(what string, step func() (string, error)) string {
	l.t.Helper()
	for begun := time.Now(); ; time.Sleep(time.Second) {
		out, err := step()
		if err == nil {
			return out
		}
		if time.Since(begun) > patience {
			l.t.Fatalf("not within %v: %s\n%v\n%s", patience, what, err, out)
		}
	}
}

// checkLogs looks for panics, and prints the ends of the logs if the test has failed.
func (l *lab) checkLogs() {
	logs, err := filepath.Glob(filepath.Join(l.dir, "*.log"))
	must(l.t, err)
	for _, log := range logs {
		name := filepath.Base(log)
		text := l.read(name)
		promise.CheckOutput(l.t, name, text)
		if l.t.Failed() {
			l.t.Logf("the end of %s:\n%s", name, text[max(0, len(text)-16<<10):])
		}
	}
}
