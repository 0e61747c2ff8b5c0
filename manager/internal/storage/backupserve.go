package storage

// The holder's end of a backup. It is like that of a copy, but one stream has all members of the group, and so one instant.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

// groupSight is a group's data at the begin or at the end of a backup.
type groupSight struct {
	groupOffer
	stamps  []appdata.Entry
	sources []dircopy.Source // one for each of the Dirs
}

func (c *Copier) serveBackup(ctx context.Context, conn io.ReadWriter) error {
	data := c.present()
	begin, err := c.seeGroup(ctx, data)
	if err != nil {
		return refuse(conn, err)
	}
	begin.Names = accountNames()
	if err := send(conn, offer{Group: &begin.groupOffer}); err != nil {
		return err
	}
	if err := dircopy.Serve(ctx, conn, begin.sources, c.node.cameraOf(data.Group)); err != nil {
		return err
	}
	if _, err := receive[request](conn); err != nil {
		return err
	}
	end, err := c.seeGroup(ctx, data)
	if err == nil {
		err = begin.confirm(end)
	}
	if err != nil {
		return refuse(conn, fmt.Errorf("%w. The app may have moved meanwhile, so run the command again. If the app keeps crashing, stop it first", err))
	}
	return send(conn, offer{Group: &end.groupOffer})
}

// seeGroup fails unless this node has the latest data of all members.
func (c *Copier) seeGroup(ctx context.Context, head Data) (s groupSight, _ error) {
	s.Node = c.node.Self
	for _, app := range head.Group {
		// A node that is cut off would go on with its last record, while the app runs elsewhere.
		if c.node.Stamps.AwaitRecord(ctx, app) != nil || !c.node.Stamps.HasLease() {
			return s, fmt.Errorf("%s does not reach the cluster, so its data may be old", s.Node)
		}
		if err := s.add(ctx, c.node.Of(app)); err != nil {
			return s, fmt.Errorf("on %s, %w", s.Node, err)
		}
	}
	if len(s.Dirs) == 0 {
		return s, fmt.Errorf("no directory of the data exists on %s", s.Node)
	}
	return s, nil
}

func (s *groupSight) add(ctx context.Context, member *Copier) error {
	data := member.present()
	o, places, err := member.offer(ctx, data)
	if err != nil {
		return err
	}
	keepsNumbers, err := data.KeepsNumbers(ctx)
	if err != nil {
		return err
	}
	data.Except = member.spareDatabases(ctx, data, places)
	s.stamps = append(s.stamps, o.Stamps...)
	for i, place := range places {
		if place.Info == nil {
			continue
		}
		source := data.source(place)
		source.TopOnly = o.Stamps[i].Empty
		s.sources = append(s.sources, source)
		s.Covers = append(s.Covers, o.Covers[i])
		s.Dirs = append(s.Dirs, appdata.GroupDir{App: member.app, Name: data.Dirs[i].Name, Path: place.Path, NumericIDs: keepsNumbers})
	}
	return nil
}

// confirm fails if the data has been replaced since s.
func (s groupSight) confirm(end groupSight) error {
	if len(s.stamps) != len(end.stamps) || !slices.Equal(s.Dirs, end.Dirs) {
		return errors.New("the directories have changed during the backup")
	}
	_, err := appdata.Confirm(s.stamps, end.stamps)
	return err
}
