package dircopy

// How does a copy stay as private as the data? The data's own modes may let everybody in, if a closed parent hides it.

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// For a unit with DynamicUser=, systemd moves BASE/NAME into the closed directory BASE/private, and leaves a link.
var systemdBases = []string{"/var/lib", "/var/cache", "/var/log", "/run"}

// hiddenPath returns where systemd hides a directory, or "" if it would not.
func hiddenPath(path string) string {
	for _, base := range systemdBases {
		name, ok := strings.CutPrefix(path, base+"/")
		if ok && name != "private" && !strings.HasPrefix(name, "private/") {
			return filepath.Join(base, "private", name)
		}
	}
	return ""
}

// CoverOf describes the parents of a directory on the holder.
func CoverOf(path string) (Cover, error) {
	var c Cover
	for link := filepath.Clean(path); hiddenPath(link) != ""; link = filepath.Dir(link) {
		text, err := os.Readlink(link)
		if err == nil && filepath.Join(filepath.Dir(link), text) == hiddenPath(link) {
			c.SystemdLink = link
		}
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return c, err
	}
	info, err := os.Stat(real)
	if err != nil {
		return c, err
	}
	c.Open = info.Mode()&0o005 != 0
	c.Parents, err = closedFrom(filepath.Dir(real))
	return c, err
}

// closedFrom returns the closed ones among a directory and its parents. That directory has the height 1.
func closedFrom(path string) (all []Parent, _ error) {
	for height := 1; path != filepath.Dir(path); height++ {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if info.Mode()&0o005 != 0o005 {
			all = append(all, describeParent(path, height, info))
		}
		path = filepath.Dir(path)
	}
	return all, nil
}

func describeParent(path string, height int, info fs.FileInfo) Parent {
	s := info.Sys().(*syscall.Stat_t)
	p := Parent{Path: path, Height: height, Mode: s.Mode &^ unix.S_IFMT, User: named(s.Uid, false), Group: named(s.Gid, true)}
	acl := make([]byte, xattrMax)
	size, err := unix.Getxattr(path, accessACL, acl)
	if err != nil {
		return p // it has none
	}
	for e := range slices.Chunk(acl[min(aclHead, size):size], aclEntry) {
		rule := Rule{Tag: binary.LittleEndian.Uint16(e), Rights: binary.LittleEndian.Uint16(e[2:])}
		if rule.Tag == aclUser || rule.Tag == aclGroup {
			rule.For = named(binary.LittleEndian.Uint32(e[4:]), rule.Tag == aclGroup)
		}
		p.ACL = append(p.ACL, rule)
	}
	return p
}

// The kernel's format of an ACL: a version, and then entries with a tag, rights and a number.
const (
	aclVersion        = 2
	aclHead, aclEntry = 4, 8 // bytes
	aclUser, aclGroup = 2, 8 // tags
)

func named(number uint32, isGroup bool) Account {
	a := Account{Number: number}
	if isGroup {
		if g, err := user.LookupGroupId(fmt.Sprint(number)); err == nil {
			a.Name = g.Name
		}
	} else if u, err := user.LookupId(fmt.Sprint(number)); err == nil {
		a.Name = u.Username
	}
	return a
}

// here returns this machine's number for an account, as rsync would choose it.
func (a Account) here(isGroup, numericIDs bool) uint32 {
	if numericIDs || a.Number == 0 || a.Name == "" {
		return a.Number
	}
	var text string
	if isGroup {
		if g, err := user.LookupGroup(a.Name); err == nil {
			text = g.Gid
		}
	} else if u, err := user.Lookup(a.Name); err == nil {
		text = u.Uid
	}
	number, err := strconv.ParseUint(text, 10, 32)
	if err != nil {
		return a.Number
	}
	return uint32(number)
}

func (p Parent) hides() bool { return p.Mode&0o001 == 0 }

// builder makes the missing directories on the way to a target.
type builder struct {
	Cover
	numericIDs bool
}

// build makes one directory, which has this height above the target. It appears with its attributes, or not at all.
func (b *builder) build(in dir, name string, height int) error {
	if err := b.checkHidden(in, height); err != nil {
		return err
	}
	model := Parent{Mode: 0o755, User: Account{Number: uint32(os.Geteuid())}, Group: Account{Number: uint32(os.Getegid())}}
	if i := slices.IndexFunc(b.Parents, func(p Parent) bool { return p.Height == height }); i >= 0 {
		model = b.Parents[i]
	}
	draft := ".regent-" + rand.Text()
	d, err := in.make(draft)
	if err != nil {
		return err
	}
	defer d.close()
	defer func() { _ = in.rmdir(draft) }() // after a success, it is gone
	if err := d.resemble(model, b.numericIDs); err != nil {
		return err
	}
	if err := d.sync(); err != nil {
		return err
	}
	err = in.move(draft, in, name)
	if err == unix.ENOTEMPTY || err == unix.EEXIST { // the copy of another app was quicker
		return nil
	}
	return err
}

// checkHidden refuses to make a target that other users could read only here.
func (b *builder) checkHidden(in dir, height int) error {
	nearest := slices.IndexFunc(b.Parents, Parent.hides)
	if !b.Open || nearest < 0 || b.Parents[nearest].Height <= height {
		return nil
	}
	path, err := os.Readlink(procPath(int(in)))
	if err != nil {
		return err
	}
	own, err := closedFrom(path)
	if err != nil || slices.ContainsFunc(own, Parent.hides) {
		return err
	}
	const text = "on the owner, %s hides the data from other users, but here they could read it. Close a parent with chmod o-rx, or make the directory yourself"
	return fmt.Errorf(text, quote(b.Parents[nearest].Path))
}

func (d dir) resemble(p Parent, numericIDs bool) error {
	owner := p.User.here(false, numericIDs)
	group := p.Group.here(true, numericIDs)
	if err := unlessDenied(unix.Fchown(int(d), int(owner), int(group))); err != nil {
		return err
	}
	if len(p.ACL) > 0 {
		acl := binary.LittleEndian.AppendUint32(nil, aclVersion)
		for _, rule := range p.ACL {
			acl = binary.LittleEndian.AppendUint16(acl, rule.Tag)
			acl = binary.LittleEndian.AppendUint16(acl, rule.Rights)
			acl = binary.LittleEndian.AppendUint32(acl, rule.For.here(rule.Tag == aclGroup, numericIDs))
		}
		if err := unix.Fsetxattr(int(d), accessACL, acl, 0); err != nil {
			return err
		}
	}
	return unix.Fchmod(int(d), p.Mode|0o700)
}

// hideAsSystemd does for a target what systemd would do at the first start of the unit. That includes moving an earlier copy.
func (b *builder) hideAsSystemd(target string) error {
	link := b.SystemdLink
	hidden := hiddenPath(link)
	if hidden == "" || link != filepath.Clean(link) || os.Geteuid() != 0 {
		return nil
	}
	if target = filepath.Clean(target); target != link && !isBelow(target, link) {
		return nil // this node has another path for the data
	}
	outside, err := resolveWith(filepath.Dir(link), &builder{})
	if err != nil {
		return err
	}
	defer outside.close()
	name := filepath.Base(link)
	old, err := outside.stat(name)
	if err != nil || old.exists() && !old.isDir() {
		return err // it is a link already
	}
	above := strings.Count(target[len(link):], "/") + 1 // how far the parent of the link is above the target
	inside, err := resolveWith(filepath.Dir(hidden), b.from(above))
	if err != nil {
		return err
	}
	defer inside.close()
	text, err := filepath.Rel(filepath.Dir(link), hidden)
	if err != nil {
		return err
	}
	if !old.exists() {
		return unix.Symlinkat(text, int(outside), name)
	}
	if err := swapForLink(outside, inside, name, text); err != nil {
		return fmt.Errorf("can't move %s to %s, where systemd hides it on the owner: %w", quote(link), quote(hidden), err)
	}
	return nil
}

// from returns a builder for the parent of the target that has this height.
func (b *builder) from(height int) *builder {
	shifted := &builder{numericIDs: b.numericIDs}
	for _, p := range b.Parents {
		p.Height -= height
		shifted.Parents = append(shifted.Parents, p)
	}
	return shifted
}

// swapForLink moves a directory inside, and leaves a link. The old path leads to it at each moment.
func swapForLink(outside, inside dir, name, text string) error {
	if v, _ := inside.stat(name); v.isDir() && inside.rmdir(name) != nil {
		return errors.New("both exist. Move one of them away")
	}
	if left, _ := inside.readlink(name); left != text { // a crash may have left the link
		if err := unix.Symlinkat(text, int(inside), name); err != nil {
			return err
		}
	}
	err := unix.Renameat2(int(outside), name, int(inside), name, unix.RENAME_EXCHANGE)
	if err != nil {
		_ = inside.unlink(name) // otherwise the next try finds it
	}
	return err
}
