package cred

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOtherMemberOfAGroup(t *testing.T) {
	const passwd = "root:x:0:0::/:\nsync:x:5:0::/:\nregent:x:900:900::/:\nalice:x:1000:100::/:\n"
	const group = "root:x:0:root\nusers:x:100:\nregent:x:900:\nown:x:901:regent,root\nstaff:x:902:regent,bob\n"
	for gid, want := range map[string]string{"0": "", "100": "alice", "900": "", "901": "", "902": "bob", "2000": ""} {
		if got := otherMember(passwd, group, "900", gid); got != want {
			t.Errorf("group %s: %q, want %q", gid, got, want)
		}
	}
}

// Kubernetes mounts a secret as root's file with the group of the pod, behind two symbolic links.
func TestSecretThatItsGroupMayRead(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root can make root's files")
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	file, link := filepath.Join(dir, "..1", "cookie"), filepath.Join(dir, "cookie")
	check(os.Mkdir(filepath.Dir(file), 0o755))
	check(os.WriteFile(file, []byte(good), 0o400))
	check(errors.Join(os.Symlink("..1", filepath.Join(dir, "..data")), os.Symlink("..data/cookie", link)))

	const podGroup = 54321
	before, err := syscall.Getgroups()
	check(errors.Join(err, syscall.Setgroups(append(before, podGroup))))
	t.Cleanup(func() { check(syscall.Setgroups(before)) })
	for _, tc := range []struct {
		uid, gid int
		mode     fs.FileMode
		refusal  string
	}{
		{0, podGroup, 0o444, "mode is 0444"},
		{0, podGroup, 0o460, "mode is 0460"},
		{0, podGroup + 1, 0o440, "not in its group"},
		{12345, podGroup, 0o440, "another user"},
		{0, podGroup, 0o440, ""},
	} {
		check(errors.Join(os.Chown(file, tc.uid, tc.gid), os.Chmod(file, tc.mode)))
		_, err := LoadCookie(link, false)
		if errors.Is(err, ErrCookieReadable) != (tc.refusal != "") || err != nil && (tc.refusal == "" || !strings.Contains(err.Error(), tc.refusal)) {
			t.Errorf("%+v: %v", tc, err)
		}
	}

	// The entries are the owner, the user 12345, the group, the mask and others. The mode stays 0440.
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x04\x00\xff\xff\xff\xff" + "\x02\x00\x04\x00\x39\x30\x00\x00" +
		"\x04\x00\x04\x00\xff\xff\xff\xff" + "\x10\x00\x04\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
	if err := syscall.Setxattr(file, "system.posix_acl_access", []byte(acl), 0); err != nil {
		t.Logf("this file system has no ACLs: %v", err)
	} else if _, err := LoadCookie(link, false); !errors.Is(err, ErrCookieReadable) {
		t.Errorf("with an ACL for another user: %v", err)
	}
}
