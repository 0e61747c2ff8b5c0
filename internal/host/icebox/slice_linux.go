package icebox

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// Slice is the directory of a cgroup that others manage. Its processes are frozen in a Box below the cgroup in which they
// run. So their limits still hold, and their manager still finds them.
type Slice string

const boxName = "regent-frozen"

// split returns the boxes of the slice, and its other cgroups.
func (s Slice) split() (boxes, others []Box) {
	for _, c := range Box(s).tree() {
		if filepath.Base(string(c)) == boxName {
			boxes = append(boxes, c)
		} else {
			others = append(others, c)
		}
	}
	return boxes, others
}

// Freeze returns when all processes of the slice are in frozen boxes. A process may fork until it stands still.
func (s Slice) Freeze(ctx context.Context) error {
	for first := true; ctx.Err() == nil; first = false {
		found, err := s.fillBoxes()
		if err != nil || !found && !first {
			return err
		}
		boxes, _ := s.split()
		for _, b := range boxes {
			if err := b.Freeze(ctx); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

// fillBoxes reports whether it has found a process outside of a box.
func (s Slice) fillBoxes() (found bool, err error) {
	_, others := s.split()
	if len(others) == 0 {
		return false, errors.New("its cgroup is missing")
	}
	for _, c := range others {
		pids, box := c.ids("cgroup.procs"), Box(filepath.Join(string(c), boxName))
		if len(pids) == 0 {
			continue
		}
		_ = os.Mkdir(string(box), 0o755) // the next write fails if it is missing
		if err := cmp.Or(box.write("cgroup.freeze", "1"), box.take(pids)); err != nil {
			return true, err
		}
		found = true
	}
	return found, nil
}

func (b Box) take(pids []int) error {
	for _, pid := range pids {
		if err := b.write("cgroup.procs", strconv.Itoa(pid)); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// Check fails if a box is not frozen, or if a process is outside of the boxes.
func (s Slice) Check() (err error) {
	boxes, others := s.split()
	for _, c := range others {
		if len(c.ids("cgroup.procs")) > 0 {
			return errors.New("somebody has started a process in it while it was frozen")
		}
	}
	for _, b := range boxes {
		err = cmp.Or(err, b.Check())
	}
	return err
}

// Thaw moves the processes back, which lets them run. None can fork into a box meanwhile, so the boxes become empty.
func (s Slice) Thaw() error {
	boxes, _ := s.split()
	for _, b := range boxes {
		pids := b.Processes()
		for _, pid := range pids {
			_ = unix.Kill(pid, unix.SIGCONT)
		}
		if Box(filepath.Dir(string(b))).take(pids) == nil && os.Remove(string(b)) == nil {
			continue
		}
		if err := b.Thaw(); err != nil { // the next freeze uses the box again
			return err
		}
	}
	return nil
}
