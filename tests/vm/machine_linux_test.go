package vm

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// machine is a virtual machine of the lab, with drbd-utils, lvm2 and cryptsetup.
// Beside its root disk, it has /dev/disk/by-id/own and /dev/disk/by-id/shared, which both begin empty.
// All disks survive a power loss. So does the text that a program has written to /dev/ttyS1: see [machine.said].
type machine struct {
	lab    *lab
	name   string
	number int
	kill   func()
}

func newMachine(l *lab, name string, number int) *machine {
	l.t.Helper()
	m := &machine{lab: l, name: name, number: number}
	l.host(`cp --sparse=always "$2/root.disk" "$1-root.disk"; truncate -s 512M "$1-own.disk"`, name, l.image)
	for _, n := range networks {
		l.host(`ip tuntap add "$1" mode tap; ip link set dev "$1" master "$2" up`, m.port(n), n.bridge())
	}
	return m
}

func (m *machine) port(n network) string { return fmt.Sprintf("%s%d", m.name, n) }

func (m *machine) node() string { return "regent@" + m.name }

// kernelFlags put the journal on the console, and spare the emulated processor some work.
const kernelFlags = "console=ttyS0 panic=-1 net.ifnames=0 systemd.show_status=0 systemd.journald.forward_to_console=1 " +
	"no_timer_check tsc=reliable mitigations=off norandmaps init_on_alloc=0 cryptomgr.notests"

func (m *machine) powerOn() {
	m.lab.t.Helper()
	args := []string{
		"-accel", "tcg", "-m", "1G", "-nodefaults", "-display", "none", "-no-reboot",
		"-cpu", "qemu64,-cx16", // under qemu 7.2 the kernel can panic in its allocator, and the emulated cmpxchg16b is the suspect
		"-kernel", filepath.Join(m.lab.image, "vmlinuz"), "-initrd", "initramfs",
		"-append", fmt.Sprintf("%s name=%s number=%d", kernelFlags, m.name, m.number),
		"-serial", "stdio", "-chardev", "file,id=said,append=on,path=" + m.name + ".said", "-serial", "chardev:said",
	}
	args = append(args, disk("root", m.name+"-root.disk")...)
	args = append(args, disk("own", m.name+"-own.disk")...)
	args = append(args, disk("shared", "shared.disk")...)
	for _, n := range networks {
		args = append(args,
			"-netdev", fmt.Sprintf("tap,id=%s,ifname=%[1]s,script=no,downscript=no", m.port(n)),
			"-device", fmt.Sprintf("virtio-net-pci,netdev=%s,romfile=,mac=%s", m.port(n), mac(n, m.number)))
	}
	m.kill = m.lab.background(exec.Command("qemu-system-x86_64", args...), m.name+".log")
}

// disk returns qemu's flags for a disk. The host need not sync its file, because only the machine loses power.
func disk(serial, file string) []string {
	return []string{
		"-drive", fmt.Sprintf("id=%s,file=%s,format=raw,if=none,cache=unsafe,file.locking=off", serial, file),
		"-device", fmt.Sprintf("virtio-blk-pci,drive=%s,serial=%[1]s", serial),
	}
}

func (m *machine) awaitBoot() {
	m.lab.t.Helper()
	m.await("udevadm settle; test -e /dev/disk/by-id/shared")
	m.lab.t.Logf("%s has booted", m.name)
}

// boot returns when the machine takes commands. Its services may still be starting.
func (m *machine) boot() {
	m.lab.t.Helper()
	m.powerOn()
	m.awaitBoot()
}

// powerOff loses all that the machine has not yet written to a disk.
func (m *machine) powerOff() { m.kill() }

// cut drops all packets between the machine and a network. The machine still sees a carrier.
func (m *machine) cut(n network) {
	m.lab.t.Helper()
	m.lab.host(`ip link set dev "$1" nomaster`, m.port(n))
}

func (m *machine) heal(n network) {
	m.lab.t.Helper()
	m.lab.host(`ip link set dev "$1" master "$2"`, m.port(n), n.bridge())
}

// try runs a script as root with "sh -e", and returns its output. A process that stays behind must redirect its output.
func (m *machine) try(script string) (string, error) {
	conn, err := m.lab.net.dial(commandNetwork.address(m.number) + ":7000")
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, script); err != nil {
		return "", err
	}
	if err := conn.CloseWrite(); err != nil {
		return "", err
	}
	answer, err := io.ReadAll(conn)
	if err != nil {
		return string(answer), err
	}
	end := bytes.LastIndexByte(answer, '\n')
	if end < 0 {
		return "", fmt.Errorf("%s has not finished the script", m.name)
	}
	out, status := string(answer[:end]), string(answer[end+1:])
	if status != "0" {
		return out, fmt.Errorf("the script has ended with status %s on %s", status, m.name)
	}
	return out, nil
}

// run is like [machine.try], but fails the test if the script fails.
func (m *machine) run(script string) string {
	m.lab.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.lab.t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return out
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) string {
	m.lab.t.Helper()
	return m.lab.await(script, func() (string, error) { return m.try(script) })
}

// write saves a file, so that it survives a power loss.
func (m *machine) write(path, mode, text string) {
	m.lab.t.Helper()
	quoted := "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	m.run(fmt.Sprintf("printf %%s %s | install -D -m %s /dev/stdin %s; sync -f %[3]s", quoted, mode, path))
}

// said returns all text that programs have written to /dev/ttyS1, in all boots.
func (m *machine) said() string {
	m.lab.t.Helper()
	return m.lab.read(m.name + ".said")
}
