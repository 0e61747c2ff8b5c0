package cgroup

import (
	"cmp"
	"context"
	"errors"

	"golang.org/x/sys/unix"
)

// Slice is a cgroup that others manage. Its processes are frozen in a Box below the cgroup in which they
// run. So their limits still hold, and their manager still finds them.
type Slice Dir

const boxName = "regent-frozen"

// split returns the boxes of the slice, and its other cgroups.
func (s Slice) split() (boxes []Box, others []Dir) {
	for _, c := range Dir(s).tree() {
		if c.Name() == boxName {
			boxes = append(boxes, Box(c))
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
		pids, box := withoutInit(c.Members()), c.Child(boxName)
		if len(pids) == 0 {
			continue
		}
		_ = box.Create(0o755) // the next write fails if it is missing
		if err := box.freeze(); err != nil {
			return true, err
		}
		if err := box.take(pids); err != nil {
			return true, err
		}
		found = true
	}
	return found, nil
}

func (d Dir) take(pids []int) error {
	for _, pid := range pids {
		if err := d.Add(pid); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// Check fails if a box is not frozen, or if a process is outside of the boxes.
func (s Slice) Check() error {
	boxes, others := s.split()
	for _, c := range others {
		if len(withoutInit(c.Members())) > 0 {
			return errors.New("somebody has started a process in it while it was frozen")
		}
	}
	return checkAll(boxes)
}

// checkAll goes on after an error, because each check also sends SIGSTOP. It returns the first error.
func checkAll(boxes []Box) error {
	var errs []error
	for _, b := range boxes {
		errs = append(errs, b.Check())
	}
	return cmp.Or(errs...)
}

// Thaw moves the processes back, which lets them run. None can fork into a box meanwhile, so the boxes become empty.
func (s Slice) Thaw() error {
	boxes, _ := s.split()
	for _, b := range boxes {
		pids := Dir(b).Processes()
		for _, pid := range pids {
			_ = unix.Kill(pid, unix.SIGCONT)
		}
		if Dir(b).Parent().take(pids) == nil && Dir(b).RemoveLeaf() == nil {
			continue
		}
		if err := b.Thaw(); err != nil { // the next freeze uses the box again
			return err
		}
	}
	return nil
}
