package dircopy

import (
	"bytes"
	"os/exec"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// isReadBy reports whether a user without groups can read a file.
func isReadBy(user uint32, path string) bool {
	cmd := exec.Command("cat", path)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	return cmd.Run() == nil
}

func (p *pair) moveTo(source, target string) {
	p.source, p.target = source, target
	p.sources, p.request.Targets = []Source{{Path: source}}, []Target{{Path: target}}
}

func TestAMissingParentIsAsClosedAsOnTheHolder(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o mode=755 tmpfs /mnt; mkdir -p /mnt/a/home/open/data; cd /mnt/a/home; echo 1 >open/data/f; chown 1:2 . open`)
		p.must(unix.Setxattr("/mnt/a/home", accessACL, bytes.Replace(acl(5001, 5002), []byte{2, 0, 4, 0}, []byte{2, 0, 5, 0}, 1), 0)) // 5001 may enter
		p.moveTo("/mnt/a/home/open/data", "/mnt/b/home/open/data")
		p.copyExactly()
		if isReadBy(4711, p.target+"/f") || !isReadBy(5001, p.target+"/f") {
			t.Error("the wrong users can read the copy")
		}
		if got := p.sh(`cd /mnt/b; stat -c %u:%g:%a . home home/open | xargs; ls -A`); got != "0:0:755 1:2:750 1:2:755\nhome" {
			t.Errorf("got %q", got)
		}

		p.moveTo(p.source, "/mnt/b/data")
		p.expectFailure(`"/mnt/a/home" hides the data from other users`)
		p.sh(`test ! -e "$T"; chmod 750 "$S"`) // now it hides itself
		p.copyExactly()
	})
}

func TestAMadeParentLetsInTheRightUsers(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o mode=755 tmpfs /mnt; mkdir -p /mnt/a/ann/web /mnt/a/apps /mnt/c; cd /mnt/a; echo 1 >ann/web/f
			chown -R 5:5 ann; chmod 750 ann; ln -s ../ann/web apps/web`)
		p.moveTo("/mnt/a/apps/web", "/mnt/b/apps/web")
		p.expectFailure(`"/mnt/a/ann" hides the data`)
		p.sh(`test "$(stat -c %u:%a /mnt/b/apps)" = 0:755`) // other apps need it

		p.must(unix.Setxattr("/mnt/c", defaultACL, bytes.Replace(acl(5001, 5002), []byte{2, 0, 4, 0}, []byte{2, 0, 5, 0}, 1), 0))
		p.moveTo("/mnt/a/ann/web", "/mnt/c/ann/web")
		p.copyExactly()
		if isReadBy(5001, p.target+"/f") {
			t.Error("the parent has inherited an ACL")
		}

		p.sh(`cd "$B"; touch passwd; mount --bind passwd /etc/passwd`)
		p.moveTo(p.source, "/mnt/d/ann/web")
		p.request.Covers = []Cover{{Parents: []Parent{{Path: "/ann", Height: 1, Mode: 0o750, User: Account{Number: 5001, Name: "regent-ann"}}}}}
		for _, c := range []struct{ before, owner string }{
			{"", "5001"},
			{"echo regent-ann:x:6001:6001::/: >passwd", "6001"},
			{"chown 7 /mnt/d/ann", "7"},
			{"rm -r /mnt/d; : >passwd", "5001"},
			{"chown 7 /mnt/d/ann; echo regent-ann:x:6001:6001::/: >passwd", "7"},
		} {
			p.sh(`cd "$B"; ` + c.before)
			p.copy()
			if got := p.sh(`stat -c %u /mnt/d/ann`); got != c.owner {
				t.Errorf("after %q, the parent belongs to %s, want %s", c.before, got, c.owner)
			}
		}
	})
}

func TestOnlyRootsLinkCountsAsSystemds(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o mode=755 tmpfs /var/cache; cd /var/cache; mkdir -p app private/app/data
			ln -s ../private/app/data app/data; chown -hR 5 app`)
		if cover, err := CoverOf("/var/cache/app/data"); err == nil {
			t.Errorf("got %+v", cover)
		}
	})
}

func TestTheStateOfADynamicUserIsHidden(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		mount := `mount -t tmpfs -o mode=755 tmpfs /var/cache; `
		for _, c := range []struct{ name, link, data, before string }{
			{"vault", "private/vault", "vault", ""},
			{"vault", "private/vault", "vault/sub", ""},
			{"org/vault", "../private/org/vault", "org/vault", ""},
			{"vault", "private/vault", "vault", "mkdir vault; echo old >vault/f"},
			{"vault", "private/vault", "vault", "mkdir vault; echo old >vault/f; mkdir -m 700 private; ln -s private/vault private/vault"},
		} {
			// Both machines have the same path, so the holder is described first, and then moves away.
			data := "/var/cache/" + c.data
			p.sh(mount + `cd /var/cache; mkdir -m 700 private; mkdir -p org private/` + c.data + `; ln -s ` + c.link + ` ` + c.name)
			cover, err := CoverOf(data)
			p.must(err)
			p.sh(`echo secret >f; ` + mount + `cd /var/cache; ` + c.before)
			p.moveTo(p.source, data)
			p.request.Covers = []Cover{cover}
			if c.before == "" {
				p.copyExactly()
			} else {
				p.copyExactly("f=old")
			}
			if got := p.sh(`readlink /var/cache/` + c.name); got != c.link || isReadBy(4711, data+"/f") {
				t.Errorf("%+v: the link is %q, or a stranger can read the copy", c, got)
			}
		}
	})
}
