package dircopy

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/kit/scope"
)

const childVariable = "DIRCOPY_TEST_CHILD"

func rerun(t *testing.T, tests string, attr *syscall.SysProcAttr, env ...string) {
	t.Parallel()
	cmd := exec.Command("/proc/self/exe", "-test.run="+tests, fmt.Sprint("-seed=", *firstSeed), fmt.Sprint("-seeds=", *seeds))
	cmd.Env = append(os.Environ(), childVariable+"=1", "TMPDIR=/tmp", "GOTMPDIR=")
	cmd.Env = append(cmd.Env, env...)
	cmd.Dir, cmd.SysProcAttr = "/", attr
	out, err := cmd.CombinedOutput()
	if errors.Is(err, os.ErrPermission) {
		t.Skip("needs root: ", err)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestWithoutRoot(t *testing.T) {
	scope.Slow(t)
	const tests = "ACopyIsExact|Memory|SetAside|EachStep|Resumed|Cause|Peer|Links|ReadOnlyParent|ItsSpare|NoOldAttribute|StillUses|NodesUser"
	rerun(t, tests, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}})
}

// withOwnMounts runs a test in a mount namespace, on tmpfs.
func withOwnMounts(t *testing.T, test func(*pair)) {
	if os.Getenv(childVariable) == "" {
		rerun(t, "^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$", &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS})
		return
	}
	p := newPair(t)
	p.must(unix.Mount("tmpfs", p.base, "tmpfs", 0, ""))
	defer func() { p.must(unix.Unmount(p.base, unix.MNT_DETACH)) }()
	p.sh(`mkdir -p "$S" "$T"`)
	test(p)
}

func TestAReadOnlyParent(t *testing.T) {
	p := newPair(t)
	p.sh(`echo 1 >f; mkdir -p "$T"; echo 2 >"$T/f"; chmod 555 "$B/b"`)
	p.copyExactly("f=2")
}

func TestMappedFilesOnTmpfs(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, (*pair).checkWritesThroughMemory)
}

func TestASmallDiskAsTheTarget(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o size=4M,nr_inodes=50 tmpfs "$T"; echo 2 >"$T/own"; truncate -s 8M holes`)
		p.random("a", 1<<20)
		p.copyExactly("own=2")
		old := p.describe(p.target)
		expectFull := func(text string) {
			if err := p.expectFailure(text); !errors.Is(err, ErrFull) {
				t.Error(err)
			}
			p.expect(p.target, old)
			p.expectNoWork()
		}
		p.random("b", 2800<<10)
		expectFull("419 kB must stay free")
		p.sh(`rm b; mkdir b; cd b; touch $(seq 60)`)
		expectFull("must stay free (see df -i)")
		p.sh(`rm -r b; echo >b`)
		p.onFrame = func(kind frameKind) {
			if kind == rsyncFrame {
				p.random("b", 5<<20)
			}
		}
		expectFull("no room")
		p.onFrame = nil
		p.sh(`rm b`)
		p.copyExactly()
	})
}

func TestATargetInTheLowerLayerOfAnOverlay(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mkdir d; echo 1 | tee d/same d/f; cp -a . "$T"; echo 2 >d/f; mkdir -p new/sub "$T/old"; echo 3 >"$T/old/f"
			cd "$B"; mkdir upper work; mount -t overlay -o lowerdir=b,upperdir=upper,workdir=work overlay b`)
		p.copyExactly("d/f=1", "old/f=3")
		p.sh(`rm -r d`)
		p.copyExactly()
	})
}

func TestAMountInsideTheDataIsRefused(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mkdir "$B/disk" "$T/m"; echo >"$B/disk/f"; mount --bind "$B/disk" "$T/m"`)
		p.expectFailure(`"m": a mount point`)
		p.sh(`umount "$T/m"; test -e "$B/disk/f"; mkdir n; mount -t tmpfs tmpfs n`)
		p.expectFailure(`on the owner: "n": a mount point`)
	})
}

func TestUsersKeepTheirNames(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		p.sh(`mkdir etc; echo >f; echo root:x:5001:5002::/: >etc/passwd; chown 5001:5002 . f; cd "$B"
			echo web:x:5001:5002::/: >passwd.a; echo web:x:5002: >group.a; touch passwd.b group.b
			mount --bind passwd.b /etc/passwd; mount --bind group.b /etc/group`)
		p.must(unix.Setxattr(p.source+"/f", "system.posix_acl_access", acl(5001, 5002), 0))
		p.wrapRsync("--server", `exec unshare -m sh -c "mount --bind $B/passwd.a /etc/passwd; mount --bind $B/group.a /etc/group; exec $R $*"`)
		p.copyExactly()

		p.sh(`cd "$B"; echo web:x:6001:6002::/: >passwd.b; echo web:x:6002: >group.b`)
		p.copy()
		got := acl(0, 0)
		_, err := unix.Getxattr(p.target+"/f", "system.posix_acl_access", got)
		p.must(err)
		owners := p.sh(`cd "$T"; stat -c %u:%g . f .regent-stamp-web | uniq`)
		if owners != "6001:6002" || !bytes.Equal(got, acl(6001, 6002)) {
			t.Errorf("got %q, and the ACL %x", owners, got)
		}
		p.request.Targets[0].NumericIDs = true
		p.copyExactly()
	})
}

// There, the two names of one file can show different inodes.
func TestEqualFilesInAnOverlayOfTwoFileSystems(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		lower := t.TempDir() + "/b"
		p.sh(`mkdir d; echo 1 | tee same d/same; cp -a . "$T"; echo 2 >new
			cd "$B"; cp -a b ` + lower + `; mkdir upper work
			mount -t overlay -o lowerdir=` + lower + `,upperdir=upper,workdir=work overlay b`)
		p.request.Targets[0].Unique = true
		p.copyExactly()
		p.request.Targets[0].Unique = false
		p.sh(`echo 3 >same; rm d/same`)
		p.copyExactly()
	})
}
