package storage

// The command's end of a restore. It serves the backup like a holder.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// Restore is a backup that fits an app's group. No backup changes its directory until Close.
type Restore struct {
	Backup  appdata.Backup
	Node    node.Name          // takes the data
	Present []appdata.GroupDir // on that node
	Places  []int              // see appdata.Backup.Places
	Flaws   []string           // sentences about the directories that are not as the backup has left them
	Left    []int              // see appdata.Leftovers
	Holds   bool               // the node has the present data, and not only a copy

	cluster string
	app     policy.App
	dir     backupDir
	note    delivery
	found   []appdata.Tally // for each directory
	lock    *os.File
}

// PrepareRestore checks all that it can while the app runs. It changes no data.
func PrepareRestore(ctx context.Context, cluster string, app policy.App, path string) (*Restore, error) {
	dir, err := backupDirOf(path)
	if err != nil {
		return nil, err
	}
	r := &Restore{cluster: cluster, app: app, dir: dir}
	if r.lock, err = dir.lock(); err != nil {
		return nil, err
	}
	if err := r.prepare(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Close frees the directory.
func (r *Restore) Close() { disk.Unlock(r.lock) }

func (r *Restore) request() request {
	return request{App: r.app, Errand: restoreErrand, Dir: string(r.dir)}
}

func (r *Restore) prepare(ctx context.Context) (err error) {
	if r.note, err = r.dir.readNote(); err != nil {
		return err
	}
	if len(r.note.Dirs) == 0 {
		return fmt.Errorf("%s is no whole backup, because it has no %s. Name the directory that has that file", r.dir, noteFile)
	}
	if err := dircopy.Check(); err != nil {
		return err
	}
	conn, group, err := ask(ctx, r.cluster, r.request())
	if err != nil {
		return err
	}
	_ = conn.Close()
	r.Backup, r.Node, r.Present = r.note.Backup, group.Node, group.Dirs
	if r.Places, err = r.Backup.Places(r.Present); err != nil {
		return err
	}
	r.Left = appdata.Leftovers(r.Places, group.HasFiles)
	r.Holds = group.Holds
	if r.found, err = r.tally(ctx); err != nil {
		return err
	}
	for i, dir := range r.Backup.Dirs {
		if flaw := dir.Flaw(r.found[i]); flaw != "" {
			r.Flaws = append(r.Flaws, fmt.Sprintf("%s is not as the backup has left it: %s", r.dir.join(dir.Path), flaw))
		}
	}
	return nil
}

func (r *Restore) tally(ctx context.Context) (all []appdata.Tally, _ error) {
	const lacks = "the backup is not whole: %s does not exist. Fetch the whole directory again"
	if disk.Missing(r.dir.join(namesFile)) {
		return nil, fmt.Errorf(lacks, r.dir.join(namesFile))
	}
	for _, dir := range r.Backup.Dirs {
		path := r.dir.join(dir.Path)
		if disk.Missing(path) {
			return nil, fmt.Errorf(lacks, path)
		}
		found, err := dircopy.TallyOf(ctx, path)
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

// ErrMayBeRestored is wrapped by an error after which the node may have completed the restore all the same.
var ErrMayBeRestored = errors.New("the restore may have happened all the same")

// Do replaces the data of a group that is stopped. The next start is on that data, and so on r.Node.
func (r *Restore) Do(ctx context.Context) error {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	keepSending := context.AfterFunc(ctx, cancel)
	conn, group, err := ask(sending, r.cluster, r.request())
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if group.Node != r.Node {
		return fmt.Errorf("the data has moved to %s meanwhile. Run the command again", group.Node)
	}
	if _, err := exchange(conn, r.note); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	var sources []dircopy.Source
	for _, dir := range r.Backup.Dirs {
		sources = append(sources, dircopy.Source{Path: r.dir.join(dir.Path), Names: r.dir.join(namesFile)})
	}
	if err := dircopy.Serve(sending, conn, sources, dircopy.NewCamera(dircopy.CameraSettings{})); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if _, err := awaitAnswer(conn); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	found, err := r.tally(ctx)
	if err != nil {
		return err
	}
	if !slices.Equal(found, r.found) {
		return fmt.Errorf("another program has changed the files in %s meanwhile. Wait until it has ended", r.dir)
	}
	if !keepSending() { // from here on, Ctrl-C would only hide the result
		return context.Cause(ctx)
	}
	if send(conn, request{App: r.app}) != nil {
		return fmt.Errorf("%s has given the restore up. A member of the group may have started meanwhile", r.Node)
	}
	if _, err := awaitAnswer(conn); err != nil {
		return fmt.Errorf("%w; %w", err, ErrMayBeRestored)
	}
	return nil
}
