package vm

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var enabled = flag.Bool("vm", false, "run the tests in a virtual machine")

// modules are those that the tests use, and those that these need.
const modules = "watchdog softdog loop libcrc32c nfnetlink nf_tables veth llc stp bridge tls bonding garp mrp 8021q " +
	"macvlan ipvlan udp_tunnel ip6_udp_tunnel vxlan ip_tunnel gre ip_gre dummy"

// fetchKernel unpacks Debian's kernel and some of its modules into $KERNEL, unless they are there.
const fetchKernel = `
test "$(cat "$KERNEL/modules" 2>/dev/null)" = "$MODULES" && exit
cd "$ROOT/.."
apt-get download $(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2}')
dpkg-deb -x linux-image-*.deb kernel
mkdir -p "$KERNEL"
for module in $MODULES; do find kernel -name "$module.ko*" -exec cp {} "$KERNEL" ';'; done
cp kernel/boot/vmlinuz-* "$KERNEL/vmlinuz"
echo "$MODULES" > "$KERNEL/modules"
`

// fetchChrony unpacks Debian's chrony into $KERNEL. An installed one would change the clock of the host.
const fetchChrony = `
test -e "$KERNEL/chronyd" && exit
cd "$ROOT/.."
apt-get download chrony
dpkg-deb -x chrony_*.deb chrony
cp chrony/usr/bin/chronyc chrony/usr/sbin/chronyd "$KERNEL"
`

// guestMark is in the command line of the guest's kernel.
const guestMark = "regent_test_guest=1"

// packRoot adds the programs and the modules to $ROOT, and packs it.
const packRoot = `
go build -buildvcs=false -ldflags '-s -w' -o "$ROOT/bin/regent" ../../cmd/regent
cd "$ROOT"
mkdir -p dev etc modules proc root sys tmp var/run
cp "$(command -v busybox)" "$KERNEL"/chrony? bin
cp "$(command -v ip)" bin/IP
cp /sbin/mkfs.ext4 bin
cp "$KERNEL"/*.ko* modules
for library in $(ldd bin/* 2>/dev/null | grep -o ' /[^ ]*\|/lib64/[^ ]*'); do cp --parents "$library" .; done
printf 'root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' > etc/passwd
printf 'root:x:0:\nnogroup:x:65534:\n' > etc/group
echo '127.0.0.1 localhost vm' > etc/hosts
chmod -R a+rX .
chmod 1777 tmp
find . | busybox cpio -o -H newc -R 0:0 > ../initramfs
`

const initScript = `#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs dev /dev
mount -t cgroup2 cgroup2 /sys/fs/cgroup
hostname vm
ip link set lo up
cd /root
sh /script
echo "the script has ended with status $?"
poweroff -f
`

// succeeded is the text that appears on the console if the script has ended without an error.
const succeeded = "the script has ended with status 0"

// boot runs a shell script as root in a new virtual machine. It returns the text of the console when the
// script has ended or the machine was reset. The machine has regent, busybox, chrony, mkfs.ext4, iproute2's ip as IP, and the
// modules in /modules. For each given package, relative to tests/, it also has the program PACKAGE.test.
func boot(t *testing.T, script string, packages ...string) string {
	t.Helper()
	if !*enabled {
		t.Skip("SKIPPED: run make vm")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cache, err := os.UserCacheDir()
	must(err)
	root := filepath.Join(t.TempDir(), "root")
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute)
	defer cancel()
	shell := func(commands string) string {
		t.Helper()
		cmd := exec.CommandContext(ctx, "sh", "-ec", commands)
		cmd.Env = append(os.Environ(), "ROOT="+root, "MODULES="+modules, "KERNEL="+filepath.Join(cache, "regent-vm"))
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s\n%v\n%s", commands, err, out)
		}
		return strings.ReplaceAll(string(out), "\r", "")
	}
	must(os.Mkdir(root, 0o755))
	must(os.WriteFile(filepath.Join(root, "init"), []byte(initScript), 0o755))
	must(os.WriteFile(filepath.Join(root, "script"), []byte(script), 0o644))
	shell(fetchKernel)
	shell(fetchChrony)
	for _, p := range packages {
		shell(`go test -c -vet=off -ldflags '-s -w' -o "$ROOT/bin/" ../` + p)
	}
	shell(packRoot)
	// Emulation is slow, but needs no privileges and also works inside another virtual machine. With
	// -icount the machine's clock counts instructions, so a busy host causes no timeouts.
	console := shell(`exec qemu-system-x86_64 -accel tcg -icount shift=0,sleep=off -m 1G -nodefaults -display none -serial stdio -no-reboot \
		-kernel "$KERNEL/vmlinuz" -initrd "$ROOT/../initramfs" -append 'console=ttyS0 quiet panic=-1 no_timer_check ` + guestMark + `'`)
	t.Log(console)
	return console
}
