package dircopy

// How does a copy get past a project quota? A file can leave a project's directory, but can enter it only if it belongs to that
// project already. So each directory of the stage gets the project of its counterpart, and rsync's files inherit it.

import (
	"context"
	"fmt"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// project is the number that a directory passes on to new files, and demands of moved ones. 0 is none.
type project uint32

// fsxattr is the kernel's struct of that name.
type fsxattr struct {
	flags   uint32
	_       [2]uint32
	project project
	_       [3]uint32
}

// Package unix lacks these. The bits for the direction differ between processors, so they come from similar requests.
const (
	direction      = 0xe0000000
	getFsxattr     = unix.FS_IOC_GETFLAGS&direction | unsafe.Sizeof(fsxattr{})<<16 | 'X'<<8 | 31
	setFsxattr     = unix.FS_IOC_SETFLAGS&direction | unsafe.Sizeof(fsxattr{})<<16 | 'X'<<8 | 32
	projectInherit = 0x200
)

func (d dir) ioctl(request uintptr, attributes *fsxattr) error {
	if _, _, code := unix.Syscall(unix.SYS_IOCTL, uintptr(d), request, uintptr(unsafe.Pointer(attributes))); code != 0 {
		return code
	}
	return nil
}

func (d dir) project() project {
	var a fsxattr
	if d.ioctl(getFsxattr, &a) != nil || a.flags&projectInherit == 0 {
		return 0 // not all file systems know projects
	}
	return a.project
}

// setProject fails in a container with its own users.
func (d dir) setProject(p project) error {
	if d.project() == p {
		return nil
	}
	var a fsxattr
	if err := d.ioctl(getFsxattr, &a); err != nil {
		return err
	}
	a.project = p
	a.flags &^= projectInherit
	if p != 0 {
		a.flags |= projectInherit
	}
	return d.ioctl(setFsxattr, &a)
}

// untouched is the mtime of a directory that mirror has made, until rsync gives it the holder's attributes.
const untouched = 1

// mirror gives the stage the projects of the target, for the runs of rsync in one pass.
type mirror struct {
	target, stage *tree
	known         map[string]project
	made          []string // each directory comes before those inside it
}

// follow makes sure that a directory of the stage has the right project, or will inherit it. It returns that project.
func (m *mirror) follow(path string) (project, error) {
	if p, ok := m.known[path]; ok {
		return p, nil
	}
	inherited := m.stage.root.project()
	if path != top {
		parent, _ := split(path)
		var err error
		if inherited, err = m.follow(parent); err != nil {
			return 0, err
		}
	}
	m.known[path] = inherited
	d, err := m.target.dir(path)
	if err != nil {
		return inherited, about(path, unlessGone(err))
	}
	own := d.project()
	if own == inherited {
		return own, nil
	}
	m.known[path] = own
	staged, err := m.make(path)
	if err == nil {
		err = staged.setProject(own)
	}
	if err != nil {
		const text = "%s has a project quota that this node can't give to new files (%w). Remove that quota here"
		return 0, fmt.Errorf(text, quote(path), err)
	}
	return own, nil
}

func (m *mirror) make(path string) (dir, error) {
	if d, err := m.stage.dir(path); !isGone(err) {
		return d, err
	}
	parent, name := split(path)
	d, err := m.make(parent)
	if err != nil {
		return noDir, err
	}
	if err := unix.Mkdirat(int(d), name, beforeRsync); err != nil {
		return noDir, err
	}
	m.made = append(m.made, path)
	return m.stage.dir(path)
}

// mark comes before rsync, when all directories are made.
func (m *mirror) mark() error {
	for _, path := range m.made {
		d, err := m.stage.dir(path)
		if err != nil {
			return err
		}
		if err := d.setTime(untouched); err != nil {
			return err
		}
	}
	return nil
}

// sweep removes the directories that rsync has not needed after all. Otherwise the commit would take their attributes.
func (m *mirror) sweep(ctx context.Context) error {
	var unused []string
	for _, path := range m.made {
		v, err := m.stage.stat(path)
		if err != nil {
			return err
		}
		if v.isDir() && v.mtime == untouched {
			unused = append(unused, path)
		}
	}
	for _, path := range slices.Backward(unused) {
		d, name, err := m.stage.parent(path)
		if err != nil {
			return err
		}
		before, err := d.stat("")
		if err != nil {
			return err
		}
		if err := d.removeAll(ctx, name); err != nil {
			return err
		}
		if err := d.setTime(before.mtime); err != nil {
			return err
		}
	}
	return nil
}
