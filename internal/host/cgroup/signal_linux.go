package cgroup

import (
	"errors"

	"golang.org/x/sys/unix"
)

// The events of F_NOTIFY: see fcntl(2). inotify would do too, but by default only 128 processes of a user can have it.
const dnCreate, dnDelete = 0x4, 0x8

// SignalFirstChild makes the kernel send a signal to this process when the cgroup gets a child. Only the parent must exist.
// A signal also comes when the cgroup is made or removed, and may come without a reason. Begin anew after each signal.
func (d Dir) SignalFirstChild(signal unix.Signal) (end func(), _ error) {
	endParent, err := d.Parent().signalOnce(dnDelete, signal) // first, so that no removal of the cgroup is missed
	if err != nil {
		return nil, err
	}
	endOwn, err := d.signalOnce(dnCreate, signal)
	if errors.Is(err, unix.ENOENT) {
		endOwn, err = d.signalCreation(signal)
	}
	if err != nil {
		endParent()
		return nil, err
	}
	return func() {
		endOwn()
		endParent()
	}, nil
}

// signalCreation is for a missing cgroup. It fails if the cgroup has come meanwhile.
func (d Dir) signalCreation(signal unix.Signal) (end func(), _ error) {
	end, err := d.Parent().signalOnce(dnCreate, signal)
	if err == nil && unix.Access(string(d), unix.F_OK) == nil {
		end()
		return nil, unix.EEXIST
	}
	return end, err
}

func (d Dir) signalOnce(event int, signal unix.Signal) (end func(), _ error) {
	fd, err := unix.Open(string(d), unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	end = func() { _ = unix.Close(fd) }
	if _, err = unix.FcntlInt(uintptr(fd), unix.F_SETSIG, int(signal)); err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_NOTIFY, event)
	}
	if err != nil {
		end()
		return nil, err
	}
	return end, nil
}
