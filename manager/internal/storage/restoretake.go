package storage

// The node's end of a restore. It fetches from the command as a standby does from the holder.
//
// The keeper of the group's first member takes the directories of all members. So they share one journal, and the start
// of any member completes a commit that was cut short.

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

// delivery is the note of a backup, which a command sends before the files. The node decides where that goes.
type delivery struct {
	appdata.Backup
	Covers []dircopy.Cover `json:"covers"` // one for each directory
}

var errStartedMeanwhile = errors.New("a member of the group has started")

func (c *Copier) takeRestore(ctx context.Context, conn io.ReadWriter) error {
	group, targets, err := c.restoreTargets(ctx)
	if err != nil {
		return refuse(conn, fmt.Errorf("on %s, %w", c.node.Self, err))
	}
	if err := send(conn, offer{Group: group}); err != nil {
		return err
	}
	d, err := receive[delivery](conn) // a preview ends here
	if err != nil {
		return err
	}
	r, err := d.request(group.Dirs, targets)
	if err != nil {
		return refuse(conn, err)
	}
	ctx, release, err := c.takeGroup(ctx)
	defer release()
	if err != nil {
		return refuse(conn, err)
	}
	if err := send(conn, offer{Group: group}); err != nil {
		return err
	}
	defer func() { _ = c.keeper.DropSpares(c.node.life) }() // the next start does it too
	fetched, err := c.keeper.Fetch(ctx, conn, r)
	if err != nil {
		c.log.Warn("a restore has failed, and has changed no data", "cause", err)
		return errors.Join(err, dircopy.Abort(conn, fmt.Errorf("on %s, %w", c.node.Self, err)))
	}
	if err := fetched.FindObstacle(); err != nil { // before the acceptance, which a failure would not undo
		return refuse(conn, fmt.Errorf("on %s, %w", c.node.Self, err))
	}
	if err := send(conn, offer{Group: group}); err != nil {
		return err
	}
	if err := awaitConsent(ctx, conn); err != nil {
		return err
	}
	if err := c.commitRestore(ctx, fetched, len(r.Targets)); err != nil {
		return refuse(conn, fmt.Errorf("on %s, %w", c.node.Self, err))
	}
	c.log.Info("the data of the app's group is restored", "instant", d.Time)
	return send(conn, offer{Group: group})
}

// awaitConsent ends with ctx, because a command that is suspended must not keep a start waiting.
func awaitConsent(ctx context.Context, conn io.Reader) error {
	var err error
	if !async.Receive(ctx, async.Go(func() { _, err = receive[request](conn) })) {
		return context.Cause(ctx)
	}
	return err
}

// restoreTargets returns the group's directories on this node, and a target for each.
func (c *Copier) restoreTargets(ctx context.Context) (*groupOffer, []dircopy.Target, error) {
	if err := dircopy.Check(); err != nil {
		return nil, nil, err
	}
	group := &groupOffer{Node: c.node.Self, Holds: true}
	var targets []dircopy.Target
	for _, app := range c.present().Group {
		member := c.node.Of(app)
		data := member.present()
		if data.Every == 0 { // a reload is under way
			return nil, nil, fmt.Errorf("%s lacks the key copy_every", app)
		}
		if err := data.MakeVolumes(ctx); err != nil {
			return nil, nil, fmt.Errorf("the volumes of %s can't be made: %w. If its project is missing, copy that from the backup first", app, err)
		}
		own, err := c.node.Stamps.See(ctx, app, data.Dirs)
		if err != nil {
			return nil, nil, err
		}
		report := appdata.Judge(own.Record, c.node.Self, own.Found)
		group.Holds = group.Holds && report.Holds && report.State == appdata.Fit
		except := member.spareDatabases(ctx, data, own.Places) // the log of a database must not outlive its main file
		for i, place := range own.Places {
			found := own.Found[i]
			switch {
			case found.Unreadable != "":
				return nil, nil, fmt.Errorf("can't read %s: %s", found.Name, found.Unreadable)
			case place.Path == "":
				return nil, nil, fmt.Errorf("the volume %s does not exist", found.Name)
			}
			if err := data.Check(place.Path); err != nil {
				return nil, nil, err
			}
			group.Dirs = append(group.Dirs, appdata.GroupDir{App: app, Name: found.Name, Path: place.Path})
			group.HasFiles = append(group.HasFiles, !found.Empty)
			targets = append(targets, dircopy.Target{Path: place.Path, Unique: true, Except: except})
		}
	}
	return group, targets, nil
}

func (d delivery) request(present []appdata.GroupDir, targets []dircopy.Target) (dircopy.Request, error) {
	r := dircopy.Request{Covers: d.Covers, Last: true}
	if len(d.Covers) != len(d.Dirs) {
		return r, errors.New("the note of the backup is damaged")
	}
	places, err := d.Places(present)
	for i, place := range places {
		target := targets[place]
		target.NumericIDs = d.Dirs[i].NumericIDs
		r.Targets = append(r.Targets, target)
	}
	return r, err
}

// takeGroup keeps copies and starts away from the directories of all members, until release is called.
// A start ends the context, so that it need not wait long.
func (c *Copier) takeGroup(ctx context.Context) (_ context.Context, release func(), _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var taken []*Copier
	release = func() {
		cancel(nil)
		for _, member := range taken {
			<-member.turn
			member.wake()
		}
	}
	go func() {
		for !c.isHeld() && async.Sleep(ctx, leaseEvery) {
		}
		cancel(errStartedMeanwhile)
	}()
	for _, app := range c.present().Group { // the order is the same for each restore, so two of them can't block each other
		member := c.node.Of(app)
		if !async.Send(ctx, member.turn, struct{}{}) {
			return ctx, release, context.Cause(ctx)
		}
		taken = append(taken, member)
		// A Fetch would give up a commit that it can't complete. The app could then start on half of an earlier restore.
		if err := member.keeper.Recover(); err != nil {
			return ctx, release, err
		}
	}
	return ctx, release, context.Cause(ctx)
}

// commitRestore accepts this node's data first. From then on, no standby copies it, and no other node starts the group.
// So nobody sees the directories before the commit is complete.
func (c *Copier) commitRestore(ctx context.Context, fetched *dircopy.Fetched, targets int) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx = context.WithoutCancel(ctx) // half an acceptance helps nobody
	if err := c.node.Accept(ctx, c.app); err != nil {
		return err
	}
	for _, app := range c.present().Group {
		if err := c.node.Stamps.AwaitRecord(ctx, app); err != nil { // the end of a standby's copy is judged by the watched record
			return err
		}
	}
	return c.replace(func() error {
		err := fetched.Commit(dircopy.NoStamp, make([][]byte, targets)) // the acceptance outranks the stamps
		c.recovered.Store(err == nil)
		return err
	})
}
