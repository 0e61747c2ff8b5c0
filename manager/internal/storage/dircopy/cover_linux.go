package dircopy

// How does a copy stay as private as the data? The data's own modes may let everybody in, if a closed parent hides it.

import (
	"encoding/binary"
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

// hideout says where systemd hides a directory. The zero value means that it would not.
type hideout struct {
	closed string // BASE/private
	path   string
	link   string // the text of the link that stays behind
}

func hideoutOf(path string) hideout {
	for _, base := range systemdBases {
		name, ok := strings.CutPrefix(path, base+"/")
		if ok && name != "private" && !strings.HasPrefix(name, "private/") {
			up := strings.Repeat("../", strings.Count(name, "/"))
			return hideout{closed: base + "/private", path: base + "/private/" + name, link: up + "private/" + name}
		}
	}
	return hideout{}
}

// CoverOf describes the parents of a directory on the holder.
func CoverOf(path string) (Cover, error) {
	var c Cover
	d, err := resolve(path, false) // refuses the app's own links, which must not lead root on a standby
	if err != nil {
		return c, about(path, err)
	}
	defer d.close()
	for link := filepath.Clean(path); hideoutOf(link) != (hideout{}); link = filepath.Dir(link) {
		if text, _ := os.Readlink(link); text == hideoutOf(link).link {
			c.SystemdLink = link
		}
	}
	real, err := os.Readlink(procPath(int(d)))
	if err != nil {
		return c, err
	}
	v, err := d.stat("")
	if err != nil {
		return c, err
	}
	c.Open = v.mode&0o005 != 0
	c.Parents, err = describeFrom(filepath.Dir(real))
	return c, err
}

// describeFrom describes a directory and its parents. That directory has the height 1.
func describeFrom(path string) (all []Parent, _ error) {
	for height := 1; path != filepath.Dir(path); height++ {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		all = append(all, describeParent(path, height, info))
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

// here returns this machine's number for an account, as rsync would choose it. If the name is unknown, that number may change.
func (a Account) here(isGroup, numericIDs bool) (_ uint32, isFinal bool) {
	if numericIDs || a.Number == 0 || a.Name == "" {
		return a.Number, true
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
		return a.Number, false
	}
	return uint32(number), true
}

func (p Parent) hides() bool { return p.Mode&0o001 == 0 }
