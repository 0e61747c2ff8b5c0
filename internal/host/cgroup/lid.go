package cgroup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
)

// Lid is a cgroup that is frozen for a pause. It is never a Box or a container, but lies above them. So
// neither kind of thaw can undo the other freeze.
type Lid Dir

// IsClosed reports whether the cgroup is told to freeze.
func (l Lid) IsClosed() bool { return Dir(l).freezeOrder() == "1" }

// Close returns when no process runs or is inside a system call. held reports whether that has been so ever since.
// Call Open also after an error.
func (l Lid) Close(ctx context.Context) (held func() bool, _ error) {
	if err := Dir(l).freeze(); err != nil {
		return nil, err
	}
	for wait := 100 * time.Microsecond; !l.standsStill(); wait = min(2*wait, 2*time.Millisecond) {
		if !async.Sleep(ctx, wait) {
			return nil, errors.New("one of its system calls has outlasted the pause")
		}
	}
	inside := Dir(l).Processes()
	slices.Sort(inside)
	return func() bool {
		now := Dir(l).Processes() // one that has entered or left may have run
		slices.Sort(now)
		return slices.Equal(now, inside) && l.IsClosed()
	}, nil
}

// standsStill asks each cgroup, because the kernel may call a parent frozen for its own processes or its children alone.
func (l Lid) standsStill() bool {
	runs := func(d Dir) bool { return d.reports("frozen 0") }
	return Dir(l).reports("frozen 1") && !slices.ContainsFunc(Dir(l).tree(), runs)
}

// Open ends a pause. It reports whether that has worked, or whether the cgroup is gone.
func (l Lid) Open() bool {
	err := Dir(l).thaw()
	return err == nil || errors.Is(err, fs.ErrNotExist)
}
