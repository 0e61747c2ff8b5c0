package dircopy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/kit/scope"
)

// withDisks gives the holder and the standby a file system each. mkfs gets the options that follow the type.
func withDisks(t *testing.T, holder, standby string, test func(*pair)) {
	scope.Slow(t)
	for _, kind := range []string{holder, standby} {
		if _, err := exec.LookPath("mkfs." + strings.Fields(kind)[0]); err != nil {
			t.Skip(err)
		}
	}
	if _, err := os.Stat("/dev/loop-control"); err != nil {
		t.Skip(err)
	}
	withOwnMounts(t, func(p *pair) {
		for machine, kind := range map[string]string{"a": holder, "b": standby} {
			p.sh(fmt.Sprintf(`cd "$B"; truncate -s 320M %[1]s.img; mkfs.%[2]s -q %[1]s.img; mount -o loop %[1]s.img %[1]s`, machine, kind))
		}
		p.sh(`mkdir "$S" "$T"`)
		test(p)
	})
}

// commitFails expects a commit that does not begin.
func (p *pair) commitFails(f *Fetched, text string) {
	p.Helper()
	old := p.describe(p.target)
	if err := p.commit(f, "newer"); err == nil || !strings.Contains(err.Error(), text) {
		p.Fatalf("got %v, want %q", err, text)
	}
	p.must(p.keeper.Recover())
	p.expect(p.target, old)
	p.sh(`grep -x stamp "$T/.regent-stamp-web"`)
}

func (p *pair) fetched() *Fetched {
	p.Helper()
	f, err := p.fetch()
	p.must(err)
	return f
}

func TestProjectQuotas(t *testing.T) {
	withDisks(t, "ext4", "xfs", func(p *pair) {
		p.sh(`mkdir -p users/ann/sub users/bob free; echo 1 | tee f free/f users/ann/f users/ann/sub/f users/bob/f; ln -s f users/ann/link`)
		p.copyExactly()
		// As "xfs_quota -x -c 'project -s'" does, this leaves links out.
		assign := func(path string, id int) {
			p.sh(fmt.Sprintf(`cd "$T"; find %[1]s -type d -exec chattr +P -p %[2]d {} + -o -type f -exec chattr -p %[2]d {} +`, path, id))
		}
		round := 1
		change := func() {
			round++
			p.sh(fmt.Sprintf(`n=%d; echo $n | tee f free/f users/ann/sub/f users/bob/f; chmod 6$n$n users/ann/f; ln -sfn $n users/ann/link
				mkdir -p users/ann/$n/new; ln -s x users/ann/$n/new/link; mkfifo users/bob/$n; echo own >"$T/users/ann/own"`, round))
			p.copyExactly("users/ann/own=own")
		}
		expectProjects := func(want string) {
			p.Helper()
			got := p.sh(fmt.Sprintf(`cd "$T"; lsattr -pd f free/f users/ann/f users/ann/%d/new users/bob/f | awk '{ print $1 }' | xargs`, round))
			if got != want {
				p.Errorf("the projects are %s, want %s", got, want)
			}
		}
		assign("users/ann", 8)
		change()
		expectProjects("0 0 8 8 0")

		assign(".", 7)
		change()
		expectProjects("7 7 7 7 7")

		assign("users/ann", 8)
		assign("users/bob", 9)
		p.sh(`cd "$T"; chattr -P -p 0 free; chattr +P -p 6 ..`)
		change()
		expectProjects("7 0 8 8 9")

		// The directories that the stage gets for a vanished file must not replace those of the target.
		p.sh(`echo 9 >users/ann/sub/f`)
		once := sync.OnceFunc(func() { p.sh(`mv users "$B/a/users"`) })
		restore := sync.OnceFunc(func() { p.sh(`mv "$B/a/users" users`) })
		asked := 0
		p.onFrame = func(kind frameKind) {
			switch {
			case kind == rsyncFrame:
				asked++
				once()
			case kind == listFrame && asked > 0:
				p.sh(`test -z "$(find "$B/b" -path '*/stage/*')"`)
				restore()
				p.onFrame = nil
			}
		}
		p.copyExactly()

		p.sh(`ln users/ann/f users/bob/hard`)
		p.expectFailure("this hard link joins two project quotas")
		p.sh(`rm users/bob/hard`)

		p.sh(`echo 10 >users/bob/f`)
		f := p.fetched()
		assign("users/bob", 10)
		p.commitFails(f, `"users/bob": its project quota has changed`)
		p.copyExactly()
	})
}

func TestACommitThatWouldFailDoesNotBegin(t *testing.T) {
	withDisks(t, "ext4", "ext4 -O encrypt", func(p *pair) {
		p.sh(`mkdir d gone empty; echo 1 | tee a d/f gone/f`)
		p.copyExactly()
		p.sh(`echo 2 | tee a d/f; rm -r gone`)
		for _, flag := range []string{"i", "a"} {
			for _, name := range []string{".", stampName, "d", "d/f", "gone", "gone/f"} {
				f := p.fetched()
				p.sh(`chattr +` + flag + ` "$T/` + name + `"`)
				p.commitFails(f, fmt.Sprintf("%q: it can't be changed on this machine. Unlock it", name))
				p.sh(`chattr -` + flag + ` "$T/` + name + `"`)
			}
		}
		f := p.fetched()
		p.sh(`mount --bind "$S/a" "$T/d/f"`)
		p.commitFails(f, `"d/f": a mount point`)
		p.sh(`umount "$T/d/f"`)

		p.sh(`echo own >"$T/d/own"`)
		f = p.fetched()
		p.sh(`chattr +i "$B/b"`)
		p.commitFails(f, `"..": it can't be changed`)
		p.sh(`chattr -i "$B/b"`)
		commitOnFullDisk := func() {
			f := p.fetched()
			p.sh(`cat /dev/zero >"$B/b/filler" || true`)
			p.commitFails(f, "the disk or the quota is full")
			p.sh(`rm "$B/b/filler"`)
		}
		commitOnFullDisk()
		p.copyExactly("d/own=own")
		p.setAttribute("d", "user.note", make([]byte, 600))
		commitOnFullDisk()

		if !p.encrypt(p.target + "/empty") {
			return
		}
		p.sh(`echo 3 | tee a empty/f`)
		p.commitFails(p.fetched(), `"empty": it is encrypted`)
	})
}

func TestATargetThatRootOfAContainerCannotChange(t *testing.T) {
	const targetVariable = "DIRCOPY_TEST_TARGET"
	if os.Getenv(childVariable) != "" {
		p := newPair(t)
		p.moveTo(p.source, os.Getenv(targetVariable))
		p.sh(`echo 1 >f; echo stamp >"$T/.regent-stamp-web"`)
		p.commitFails(p.fetched(), "root of this container can't change it")
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	parent, err := os.MkdirTemp("/tmp", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(parent) })
	if out, err := exec.Command("install", "-d", "-m", "777", "-o", "70000", parent+"/data").CombinedOutput(); err != nil {
		t.Skip(err, string(out)) // this machine is such a container itself
	}
	users := []syscall.SysProcIDMap{{Size: 65536}}
	container := &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUSER, UidMappings: users, GidMappings: users, GidMappingsEnableSetgroups: true}
	rerun(t, "^"+t.Name()+"$", container, targetVariable+"="+parent+"/data")
}

func TestAnEncryptedTarget(t *testing.T) {
	withDisks(t, "ext4", "ext4 -O encrypt", func(p *pair) {
		if !p.encrypt(p.target) {
			p.Skip("this kernel can't encrypt")
		}
		p.sh(`mkdir d; echo 1 | tee f d/f`)
		p.copyExactly()
		p.sh(`echo 2 | tee f d/f "$T/own"`)
		p.copyExactly("own=2")
	})
}

// encrypt reports whether the kernel can encrypt an empty directory.
func (p *pair) encrypt(path string) bool {
	d, err := resolve(path, false)
	p.must(err)
	defer d.close()
	var key struct {
		unix.FscryptAddKeyArg
		raw [64]byte
	}
	key.Key_spec.Type = unix.FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER
	key.Raw_size = uint32(len(key.raw))
	if _, _, code := unix.Syscall(unix.SYS_IOCTL, uintptr(d), unix.FS_IOC_ADD_ENCRYPTION_KEY, uintptr(unsafe.Pointer(&key))); code != 0 {
		return false
	}
	policy := unix.FscryptPolicyV2{
		Version:                   unix.FSCRYPT_POLICY_V2,
		Contents_encryption_mode:  unix.FSCRYPT_MODE_AES_256_XTS,
		Filenames_encryption_mode: unix.FSCRYPT_MODE_AES_256_CTS,
	}
	copy(policy.Master_key_identifier[:], key.Key_spec.U[:])
	_, _, code := unix.Syscall(unix.SYS_IOCTL, uintptr(d), unix.FS_IOC_SET_ENCRYPTION_POLICY, uintptr(unsafe.Pointer(&policy)))
	if code != 0 {
		p.Fatal(code)
	}
	return true
}

func TestAFileThatTheStandbyCannotStoreIsNamed(t *testing.T) {
	withDisks(t, "xfs", "ext4 -b 4096", func(p *pair) {
		p.sh(`mkdir d; echo 1 >"d/my file"`)
		p.copyExactly()
		old := p.describe(p.target)
		p.request.Targets[0].NumericIDs = true // each name would take a program
		manyUsers := acl(1, 1)
		for user := range uint32(900) {
			entry := acl(user+2, 1)[12:20]
			manyUsers = append(manyUsers[:len(manyUsers)-32:len(manyUsers)-32], append(entry, manyUsers[len(manyUsers)-32:]...)...)
		}
		for _, name := range []string{"d/my file", "d", "."} {
			for attribute, value := range map[string][]byte{"user.large": make([]byte, 8000), accessACL: manyUsers} {
				p.setAttribute(name, attribute, value)
				err := p.expectFailure(fmt.Sprintf("%q: its extended attributes or its ACL are too large", name))
				if errors.Is(err, ErrFull) {
					p.Error("the disk counts as full")
				}
				p.must(unix.Removexattr(p.source+"/"+name, attribute))
			}
		}
		p.expect(p.target, old)
		p.copyExactly()
	})
}

func TestALinkThatXFSCannotStoreIsNamed(t *testing.T) {
	withDisks(t, "ext4 -b 4096", "xfs", func(p *pair) {
		p.must(os.Symlink(strings.Repeat("x/", 600), p.source+"/link"))
		p.expectFailure(`"link": this link is too long`)
	})
}

func TestTheLimitsOfAPath(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	for _, c := range []struct {
		problem  error
		longest  string
		versions []string
	}{
		{errTooLong, "upload" + strings.Repeat("/"+strings.Repeat("n", 182), 22), []string{"1", "22"}},
		{errTooDeep, "upload" + strings.Repeat("/d", depthMax-1), []string{"1"}}, // rsync needs seconds for each
	} {
		p := newPair(t)
		source, err := os.OpenRoot(p.source)
		p.must(err)
		defer release(source)
		p.must(source.MkdirAll(c.longest+"/odd", 0o755))
		err = p.expectFailure(`on the owner: "upload/`)
		if !strings.HasSuffix(err.Error(), `/odd": `+c.problem.Error()) {
			t.Errorf("got %v, want %v", err, c.problem)
		}
		p.must(source.RemoveAll(c.longest))
		for _, text := range c.versions {
			p.must(source.WriteFile(c.longest, []byte(text), 0o644))
			p.copy()
			if got := p.sh(`find "$T/upload" -type f -printf %s`); got != fmt.Sprint(len(text)) {
				t.Errorf("at the limit, a file of %d bytes has %q", len(text), got)
			}
		}
		p.sh(`rm -r upload`)
		p.copyExactly()
	}
}

func TestTheReserveHasInodes(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o size=100M,nr_inodes=1000 tmpfs "$T"; mkdir a; cd a; touch $(seq 800)`)
		p.copyExactly()
		p.sh(`mkdir b; cd b; touch $(seq 150)`)
		if err := p.expectFailure("100 must stay free"); !errors.Is(err, ErrFull) {
			t.Error(err)
		}
		p.sh(`rm -r b a/1; cd "$T"; mkdir lost+found; cd lost+found; touch $(seq 150)`)
		p.copyExactly() // it only deletes
	})
}
