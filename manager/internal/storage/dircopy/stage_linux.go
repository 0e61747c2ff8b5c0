package dircopy

// How do files get into the stage? rsync is never asked for a file that is there already, except for a patched one. So it
// never changes a file that the stage shares with the target.

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

// vanishedMax limits the memory for vanished files.
const vanishedMax = 100_000

// beforeRsync is the mode of a directory that rsync finds in place. If rsync itself had to set the sticky bit,
// it would take the rights of the directory's group out of an ACL.
const beforeRsync = 0o700 | unix.S_ISVTX

// order is a nameless file with the paths for one run of rsync.
type order struct {
	file  *os.File
	paths *bufio.Writer
	count int
	holes int64 // bytes
}

// method is what one run of rsync does with its files.
type method byte

const (
	whole    method = iota // it writes them, with the help of the basis
	compared               // see compare
	relink                 // the basis has their content
	finish                 // they are patched, and lack only their attributes
)

func (m method) options() []string {
	switch m {
	case compared:
		return []string{"--checksum", "--sparse"}
	case relink:
		return []string{"--size-only", "--sparse"}
	case finish:
		return []string{"--size-only", "--append"} // a file in the data may have grown since, and must not be read again
	}
	return []string{"--ignore-times", "--sparse"}
}

// route is how one run of rsync gets its files.
type route struct {
	method     method
	fromShadow bool
}

// The files in the data come first, because they may change. The shadow also has the right attributes for their directories.
var routes = []route{
	{finish, false}, {whole, false}, {compared, false}, {relink, false},
	{finish, true}, {whole, true}, {compared, true}, {relink, true},
}

func newOrder(work dir) (*order, error) {
	const name = "order"
	fd, err := work.open(name, unix.O_CREAT|unix.O_TRUNC|unix.O_RDWR)
	if err != nil {
		return nil, err
	}
	_ = work.unlink(name) // otherwise the next order does it
	file := os.NewFile(uintptr(fd), name)
	return &order{file: file, paths: bufio.NewWriter(file)}, nil
}

func (o *order) add(e entry) error {
	o.count++
	o.holes += e.theirs.holes()
	_, err := o.paths.WriteString("./" + e.path + "\x00") // a leading # would begin a comment
	return err
}

// stepOf returns the step of an entry, which the other names of its file may raise.
func (f *fetch) stepOf(e entry) step {
	if e.theirs.is(linked) {
		return max(e.step, f.links[e.theirs.inode])
	}
	return e.step
}

// fillStage fetches what the plan lacks, and notes in the plan what has arrived.
func (f *fetch) fillStage() error {
	if f.work == noDir {
		f.change.Inside = !f.canWorkBeside()
		if err := f.openWork(f.change.Inside, true); err != nil {
			return err
		}
	}
	orders := map[route]*order{}
	for _, r := range routes {
		o, err := newOrder(f.work)
		if err != nil {
			return err
		}
		defer release(o.file)
		orders[r] = o
	}
	projects := &mirror{target: &f.target, stage: &f.stage, known: map[string]project{}}
	if err := f.writeOrders(orders, projects); err != nil {
		return err
	}
	if err := projects.mark(); err != nil {
		return err
	}
	for _, r := range routes {
		if err := f.fetchOrder(orders[r], r); err != nil {
			return err
		}
	}
	f.stage.close() // rsync may have replaced directories
	if err := projects.sweep(f.talk.ctx); err != nil {
		return err
	}
	f.vanished = map[look]bool{}
	return f.plan.update(false, func(e *entry) error { return about(e.path, f.noteArrival(e)) })
}

func (f *fetch) writeOrders(orders map[route]*order, projects *mirror) error {
	spares, err := f.spare.root.names()
	if err != nil {
		return err
	}
	var need amount
	f.blanks = map[string]bool{}
	counted := map[int64]bool{}
	err = f.plan.each(func(e entry) error {
		e.step = f.stepOf(e)
		if !e.step.needsRsync() {
			return nil
		}
		if e.path == top {
			return f.fetchTwin()
		}
		nearestDir := e.path
		if !e.theirs.isDir() {
			nearestDir, _ = split(e.path)
		}
		if _, err := projects.follow(nearestDir); err != nil {
			return err
		}
		if err := f.talk.advance(); err != nil {
			return err
		}
		fromShadow := e.theirs.is(shadowed) && f.isInstant
		if e.isWorthPatching(f.ledger[e.path] != nil) {
			how, err := f.patch(e, projects)
			if err != nil {
				return about(e.path, err)
			}
			if how != whole {
				return orders[route{how, fromShadow}].add(e)
			}
		}
		if e.theirs.isRegular() {
			e.step = f.lendBasis(e, len(spares) > 0)
		}
		if e.step == transfer && !counted[e.theirs.inode] {
			need.bytes += min(e.theirs.size, e.theirs.allocated)
			if !e.ours.isDir() { // a copy that only deletes fetches such directories too
				need.inodes++
			}
			f.meter.expected += e.theirs.size
		}
		if e.theirs.is(linked) {
			counted[e.theirs.inode] = true
		}
		if e.step == compare {
			return orders[route{compared, fromShadow}].add(e)
		}
		return orders[route{whole, fromShadow}].add(e)
	})
	if err != nil {
		return err
	}
	return f.admit(need)
}

// admit gives up the spares if the room is short.
func (f *fetch) admit(need amount) error {
	if roomOf(f.work).admit(need) == nil {
		return nil
	}
	spares, err := f.spare.root.names()
	if err != nil {
		return err
	}
	for _, name := range spares { // those that this copy uses are in the stage or the basis
		if err := f.spare.root.removeAll(f.talk.ctx, name); err != nil {
			return err
		}
	}
	f.spare.close()
	return roomOf(f.work).admit(need)
}

// fetchTwin gets the attributes of the top directory.
func (f *fetch) fetchTwin() error {
	if err := unix.Fchmod(int(f.twin), beforeRsync); err != nil {
		return err
	}
	return f.runClient(clientCommand(f.twin, "--exclude=*"), route{})
}

// lendBasis links an older version of a file into the basis, and returns the step that fits it.
func (f *fetch) lendBasis(e entry, hasSpares bool) step {
	if hasSpares && e.step == transfer {
		path := sparePath(e.path)
		spare, _ := f.spare.stat(path) // then there is none
		if spare.isRegular() && !spare.is(linked) && spare.size >= min(e.ours.size, e.theirs.size) {
			f.link(&f.spare, path, e.path)
			if e.theirs.is(linked) || f.spare.hasCapability(path) || !f.spare.isOnDisk(path) {
				return transfer
			}
			return stepFrom(spare, e.theirs)
		}
	}
	// If a file were lent under two names, they would stay linked after the holder has parted them.
	if e.ours.isRegular() && !f.lent[e.ours.inode] {
		f.link(&f.target, e.path, e.path)
	}
	if e.ours.is(linked) {
		f.lent[e.ours.inode] = true
	}
	return e.step
}

// link puts a regular file into the basis, in place of that of an earlier pass. If that fails, rsync fetches the whole file.
func (f *fetch) link(from *tree, oldPath, path string) {
	source, oldName, err := from.parent(oldPath)
	if err != nil {
		return
	}
	basis, name, err := f.basis.parent(path)
	if err != nil || basis.unlink(name) != nil || unix.Linkat(int(source), oldName, int(basis), name, 0) != nil {
		return
	}
	if v, _ := basis.stat(name); !v.isRegular() {
		_ = basis.unlink(name)
	}
}

func (f *fetch) fetchOrder(o *order, r route) error {
	if o.count == 0 {
		return nil
	}
	if err := o.paths.Flush(); err != nil {
		return err
	}
	if _, err := o.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	basis, err := f.basis.root.file(".")
	if err != nil {
		return err
	}
	defer release(basis)
	options := append(r.method.options(), "--files-from=-", "--from0", "--ignore-missing-args")
	if _, err := basis.Readdirnames(1); err == nil && r.method != finish {
		options = append(options, "--link-dest="+procPath(4))
	}
	if o.holes > holesMin && r.method != finish {
		options = append(options, "--compress") // rsync sends holes as zeros
	}
	cmd := clientCommand(f.stage.root, options...)
	cmd.Stdin, cmd.ExtraFiles = o.file, []*os.File{basis}
	return f.runClient(cmd, r)
}

func (f *fetch) runClient(cmd *exec.Cmd, r route) error {
	if f.numericIDs {
		cmd.Args = append(cmd.Args, "--numeric-ids")
	}
	if err := sendJSON(f.talk, rsyncFrame, f.questionAbout(r.fromShadow)); err != nil {
		return err
	}
	failed, broken := rsync{
		cmd:      cmd,
		urgent:   f.question.Last,
		connect:  func(socket *os.File) { cmd.ExtraFiles = append([]*os.File{socket}, cmd.ExtraFiles...) },
		received: f.meter.add,
		guard:    func(ctx context.Context, p *process) error { return guardDisk(ctx, f.work, p) },
	}.run(f.talk)
	return cmp.Or(broken, failed)
}

// noteArrival looks for an entry in the stage. rsync also makes the directories above each file that it fetches.
func (f *fetch) noteArrival(e *entry) (err error) {
	e.step = f.stepOf(*e)
	wanted := e.step.needsRsync()
	if e.path == top && wanted {
		e.step = place
		e.staged, err = f.twin.stat("")
		return err
	}
	if e.path == top || !wanted && !e.theirs.isDir() {
		return nil
	}
	staged, err := f.stage.stat(e.path)
	if err != nil {
		return err
	}
	if f.blanks[e.path] && staged.mtime == blankTime(e.theirs) { // rsync has not found the file, or a shorter one
		if err := f.stage.remove(e.path); err != nil {
			return err
		}
		delete(f.ledger, e.path)
		staged = version{}
	} else if f.blanks[e.path] {
		isCut, err := f.cutBack(*e, staged)
		if err != nil {
			return err
		}
		if isCut {
			e.theirs.traits |= fresh
			f.differs = quote(e.path)
			staged, _ = f.stage.stat(e.path) // then it counts as vanished
		}
	}
	if staged.kind() != e.theirs.kind() && wanted {
		f.differs = quote(e.path)
	}
	if staged.kind() != e.theirs.kind() && wanted && len(f.vanished) < vanishedMax {
		f.vanished[e.theirs.look()] = true
	}
	if !staged.exists() {
		return nil
	}
	d, name, err := f.stage.parent(e.path)
	if err != nil {
		return err
	}
	if staged.kind() != e.theirs.kind() {
		return d.removeAll(f.talk.ctx, name)
	}
	if staged.mode != e.theirs.mode || staged.isRegular() && staged.look() != e.theirs.look() {
		e.theirs.traits |= fresh // it is not the listed version, which may come back with its directory
		f.differs = quote(e.path)
	}
	if staged.size < e.theirs.size {
		f.stirred = true // the app may have rotated it
	}
	f.ledger.noteFinished(e.path, staged, &f.target)
	e.step, e.staged = place, staged
	e.engine = engineOf(found{staged, d, name, e.path}, readHeader)
	if staged.isDir() || staged.isRegular() {
		f.written.add(e.path)
	}
	return f.talk.advance()
}
