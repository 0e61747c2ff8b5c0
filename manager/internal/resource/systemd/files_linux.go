package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
)

// Drop-ins and running units have these paths in their text, and they outlive an upgrade of regent. So the paths must stay.
const (
	UnitsDir = "/etc/systemd/system" // not in /run: the gate must be there when the machine boots
	FilesDir = "/run/regent-units"
	Flock    = "/usr/bin/flock"
)

// File is a kind of file that each unit or project has in FilesDir.
type File string

// The files that both have.
const (
	Gate      File = ".gate" // an exclusive lock opens the gate, and a shared one keeps it closed
	InUse     File = ".used" // a node has a shared lock while its configuration names the unit
	Variables File = ".env"  // a stand-in has an exclusive lock, also while it stops the unit behind a closed gate
	Condition File = ".open" // see MeetCondition
)

// Of returns the path of the file.
func (f File) Of(name string) string { return filepath.Join(FilesDir, name+string(f)) }

// Lock fails at once if somebody else has a conflicting lock.
func (f File) Lock(name string, how int) (*os.File, error) {
	_ = os.Mkdir(FilesDir, 0o700) // other users must not open a gate
	opened, err := os.OpenFile(f.Of(name), os.O_CREATE|os.O_RDONLY, 0o600)
	if err == nil {
		if err = unix.Flock(int(opened.Fd()), how|unix.LOCK_NB); err != nil {
			_ = opened.Close()
		}
	}
	return opened, err
}

// MeetCondition makes a link that leads somewhere only while this process lives.
func MeetCondition(name string) error {
	dir, err := unix.Open(FilesDir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	_ = os.Remove(Condition.Of(name))
	own := fmt.Sprintf("/proc/%d/fd/%d/%s", os.Getpid(), dir, filepath.Base(Gate.Of(name)))
	return os.Symlink(own, Condition.Of(name))
}

// Use keeps others from releasing the unit or project, until ctx ends.
func Use(ctx context.Context, name string) error {
	if err := CheckMachine(); err != nil {
		return err
	}
	used, err := InUse.Lock(name, unix.LOCK_SH)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = used.Close() })
	}
	return err
}

// LockUnused keeps nodes away during a release. It fails if a node has the unit or project.
func LockUnused(name string) (*os.File, error) {
	used, err := InUse.Lock(name, unix.LOCK_EX)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.New("a running node has this unit. Remove its app from the configuration, and run: regent apply FILE")
	} else if err != nil {
		return nil, fmt.Errorf("%w. Run the command with sudo", err)
	}
	return used, nil
}

// MayBeInUse reports whether a node of this machine has the unit, or this user can't tell. It does not try the lock,
// because a node that takes the unit at that moment would fail.
func MayBeInUse(name string) bool {
	var file unix.Stat_t
	if err := unix.Stat(InUse.Of(name), &file); err != nil {
		return !os.IsNotExist(err)
	}
	return procinfo.HasLock(uint64(file.Dev), file.Ino)
}
