package dircopy

// How does a standby make the missing parents of its copy? Each gets the owner and the rights of its namesake on the holder.

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// provisional marks a parent that belongs to a user or a group that this machine lacks. The value is from accessOf.
const provisional = "trusted.regent.provisional"

// builder makes the missing directories on the way to a target.
type builder struct {
	Cover
	numericIDs bool
}

// modelFor compares the names too. If a link or another path leads to the data, a parent at the same height may serve other apps.
func (b *builder) modelFor(name string, height int) (Parent, bool) {
	for _, p := range b.Parents {
		if p.Height == height && filepath.Base(p.Path) == name {
			return p, true
		}
	}
	return Parent{}, false
}

// build makes one directory, which has this height above the target. It appears with its attributes, or not at all.
func (b *builder) build(in dir, name string, height int) error {
	if height == 0 {
		if err := b.checkHidden(in); err != nil {
			return err
		}
	}
	draft := ".regent-" + rand.Text()
	d, err := in.make(draft)
	if err != nil {
		return err
	}
	defer d.close()
	defer func() { _ = in.rmdir(draft) }() // after a success, it is gone
	if model, ok := b.modelFor(name, height); ok {
		err = d.resemble(model, b.numericIDs)
	} else {
		err = unix.Fchmod(int(d), 0o755)
	}
	if err != nil {
		return err
	}
	if err := d.sync(); err != nil {
		return err
	}
	err = unix.Renameat2(int(in), draft, int(in), name, unix.RENAME_NOREPLACE)
	if err == unix.EINVAL { // this file system lacks that flag
		err = in.move(draft, in, name)
	}
	if err == unix.ENOTEMPTY || err == unix.EEXIST { // the copy of another app was quicker
		return nil
	}
	return err
}

// checkHidden refuses to make a target in this directory if other users could read it only here.
func (b *builder) checkHidden(in dir) error {
	nearest := slices.IndexFunc(b.Parents, Parent.hides)
	if !b.Open || nearest < 0 {
		return nil
	}
	path, err := os.Readlink(procPath(int(in)))
	if err != nil {
		return err
	}
	own, err := describeFrom(path)
	if err != nil || slices.ContainsFunc(own, Parent.hides) {
		return err
	}
	const text = "on the owner, %s hides the data from other users, but here they could read it. Close a parent with chmod o-rx, or make the directory yourself"
	return fmt.Errorf(text, quote(b.Parents[nearest].Path))
}

func (d dir) resemble(p Parent, numericIDs bool) error {
	allFinal := true
	number := func(a Account, isGroup bool) uint32 {
		n, isFinal := a.here(isGroup, numericIDs)
		allFinal = allFinal && isFinal
		return n
	}
	if err := unlessDenied(unix.Fchown(int(d), int(number(p.User, false)), int(number(p.Group, true)))); err != nil {
		return err
	}
	// An inherited ACL could let others in. Most directories have none of these, which is an error.
	for _, name := range []string{accessACL, defaultACL} {
		_ = unix.Fremovexattr(int(d), name)
	}
	if len(p.ACL) > 0 {
		acl := binary.LittleEndian.AppendUint32(nil, aclVersion)
		for _, rule := range p.ACL {
			acl = binary.LittleEndian.AppendUint16(acl, rule.Tag)
			acl = binary.LittleEndian.AppendUint16(acl, rule.Rights)
			acl = binary.LittleEndian.AppendUint32(acl, number(rule.For, rule.Tag == aclGroup))
		}
		if err := unix.Fsetxattr(int(d), accessACL, acl, 0); err != nil {
			return err
		}
	}
	if err := unix.Fchmod(int(d), p.Mode|0o700); err != nil {
		return err
	}
	// Only root can mark a directory, and only root has given it away.
	if allFinal {
		_ = unix.Fremovexattr(int(d), provisional)
	} else {
		_ = unix.Fsetxattr(int(d), provisional, []byte(d.accessOf()), 0)
	}
	return nil
}

// accessOf returns a text that changes with the owner, the mode and the ACL.
func (d dir) accessOf() string {
	v, _ := d.stat("") // then the text fits no other
	all, _ := d.xattrs()
	var acl checksum
	acl.add([]byte(all[accessACL]))
	return fmt.Sprintf("%d:%d %o %x", v.user(), v.group(), v.permissions(), acl.value())
}

// followNames gives each provisional parent to the accounts that this machine has got since, as a copy does with the files.
// It leaves a parent alone that somebody has changed.
func (b *builder) followNames(target dir) error {
	for _, p := range b.Parents {
		d, err := target.sub(strings.Repeat("../", p.Height))
		if err != nil {
			continue // a node that is not root may be unable to open it
		}
		path, _ := os.Readlink(procPath(int(d))) // then no name fits
		all, _ := d.xattrs()
		if filepath.Base(path) == filepath.Base(p.Path) && all[provisional] == d.accessOf() {
			err = d.resemble(p, b.numericIDs)
		}
		d.close()
		if err != nil {
			return err
		}
	}
	return nil
}

// hideAsSystemd does for a target what systemd would do at the first start of the unit. That includes moving an earlier copy.
func (b *builder) hideAsSystemd(target string) error {
	link := b.SystemdLink
	hidden := hideoutOf(link)
	if hidden == (hideout{}) || link != filepath.Clean(link) || os.Geteuid() != 0 {
		return nil
	}
	if target = filepath.Clean(target); target != link && !isBelow(target, link) {
		return nil // this node has another path for the data
	}
	outside, err := resolve(filepath.Dir(link), true)
	if err != nil {
		return err
	}
	defer outside.close()
	name := filepath.Base(link)
	old, err := outside.stat(name)
	if err != nil || old.exists() && !old.isDir() {
		return err // it is a link already
	}
	if err := os.Mkdir(hidden.closed, 0o700); err != nil && !os.IsExist(err) {
		return err
	}
	inside, err := resolve(filepath.Dir(hidden.path), true)
	if err != nil {
		return err
	}
	defer inside.close()
	if !old.exists() {
		return unix.Symlinkat(hidden.link, int(outside), name)
	}
	if err := swapForLink(outside, inside, name, hidden.link); err != nil {
		return fmt.Errorf("can't move %s to %s, where systemd hides it on the owner: %w", quote(link), quote(hidden.path), err)
	}
	return nil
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
