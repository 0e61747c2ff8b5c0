package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"golang.org/x/time/rate"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// The holder's end of a copy.

func (c *Copies) serve(ctx context.Context, peer node.Name, conn net.Conn) {
	r, err := receive[request](conn)
	if err != nil {
		return
	}
	if !slices.Contains(c.Steering(r.App).Nodes, peer) {
		_ = refuse(conn, fmt.Errorf("%s is not in the list of the app", peer))
		return
	}
	copier := c.Of(r.App)
	if r.Errand != "" {
		async.Receive(ctx, async.Go(func() { copier.runErrand(ctx, r.Errand, limited{conn, ctx, copier.limiter}) }))
		return
	}
	async.Receive(ctx, async.Go(func() { // a disk that hangs must not keep the node from ending
		if err := copier.serve(ctx, conn); errors.Is(err, appdata.ErrTooOld) { // it can't read the cause, so this node must tell
			copier.log.Warn("a standby is refused", "node", peer, "cause", err)
		} else if err != nil {
			copier.log.Debug("a standby has not got its copy", "node", peer, "cause", err) // the standby reports it
		}
	}))
}

func refuse(conn io.Writer, why error) error {
	return errors.Join(why, send(conn, offer{Refusal: why.Error()}))
}

func (c *Copier) serve(ctx context.Context, conn net.Conn) error {
	data := c.present()
	begin, places, err := c.offer(ctx, data)
	if err != nil {
		return refuse(conn, err)
	}
	if begin.Stamps, err = c.withGroupEnd(ctx, data, begin.Stamps); err != nil {
		return refuse(conn, err)
	}
	if begin.NumericIDs, err = data.KeepsNumbers(ctx); err != nil {
		return refuse(conn, err)
	}
	data.Except = c.spareDatabases(ctx, data, places)
	begin.Except = data.Except.Texts()
	begin.Instants = data.PauseMax > 0
	begin.Fragile = c.node.fragileOf(data.Group)
	if err := send(conn, begin); err != nil {
		return err
	}
	wanted, err := receive[choice](conn)
	if err != nil {
		return err
	}
	if !wanted.Except { // such a standby would remove the files that the list lacks
		return appdata.ErrTooOld
	}
	var sources []dircopy.Source
	for _, i := range wanted.Dirs {
		if i < 0 || i >= len(places) || places[i].Info == nil {
			return fmt.Errorf("there is no directory number %d", i)
		}
		source := data.source(places[i])
		source.TopOnly = begin.Stamps[i].Empty
		if err := c.keeper.NoteLeftOut(source); err != nil { // a full disk must not stop the copy of a move
			c.log.Debug("the node can't note the patterns of copy_except", "cause", err)
		}
		sources = append(sources, source)
	}
	if err := dircopy.Serve(ctx, limited{conn, ctx, c.limiter}, sources, c.node.cameraOf(data.Group)); err != nil {
		return err
	}
	end, _, whyNot := c.offer(ctx, data)
	if whyNot == nil {
		end.Stamps, whyNot = appdata.Confirm(begin.Stamps, end.Stamps)
	}
	again, err := receive[request](conn) // the standby may need long to sync its disk
	if err != nil {
		return err
	}
	if whyNot != nil {
		return refuse(conn, whyNot)
	}
	if appdata.NeedsStampForCopy(end.Stamps, !again.Same) {
		c.node.Stamps.StampNow(ctx, c.app)
	}
	own, err := c.node.Stamps.See(ctx, c.app, data.Dirs)
	if err != nil {
		return refuse(conn, err)
	}
	end.Stamps = appdata.WithHeld(end.Stamps, own.Found)
	if again.Blurred {
		end.Rewritten = c.findRewritten(ctx, data, places)
	}
	return send(conn, end)
}

func (c *Copier) offer(ctx context.Context, data Data) (o offer, _ []Place, _ error) {
	if data.Every == 0 {
		return o, nil, errors.New("the app lacks the key copy_every")
	}
	if err := dircopy.Check(); err != nil {
		return o, nil, err
	}
	own, err := c.node.Stamps.See(ctx, c.app, data.Dirs)
	if err != nil {
		return o, nil, err
	}
	o.Covers = make([]dircopy.Cover, len(own.Places))
	for i, place := range own.Places {
		if place.Info == nil {
			o.Missing = append(o.Missing, i)
			continue
		}
		if err := data.Check(place.Path); err != nil {
			return o, nil, err
		}
		if o.Covers[i], err = dircopy.CoverOf(place.Path); err != nil {
			return o, nil, err
		}
	}
	moment := c.node.Stamps.Moment(data.Dirs, c.isHeld())
	o.Stamps, err = appdata.Offer(own.Record, moment, own.Found)
	if errors.Is(err, appdata.ErrAltered) {
		const wayOut = "Put its data back. To use what is there, such as a restored backup, stop the app, and run: regent accept"
		err = fmt.Errorf("%w. %s %s --on %s", err, wayOut, c.app, moment.Node)
	}
	o.Stamps = appdata.WithHeld(o.Stamps, own.Found)
	return o, own.Places, err
}

// withGroupEnd lets a standby tell whether the final copies of a group are from the same stop.
func (c *Copier) withGroupEnd(ctx context.Context, data Data, offered []appdata.Entry) ([]appdata.Entry, error) {
	if len(data.Group) < 2 || !appdata.AreFinal(offered) {
		return offered, nil
	}
	var group []appdata.Found
	for _, app := range data.Group {
		member, err := c.node.Stamps.See(ctx, app, c.node.Of(app).present().Dirs)
		if err != nil {
			return nil, err
		}
		group = append(group, member.Found...)
	}
	return appdata.WithGroupEnd(offered, group), nil
}

// isHeld reports whether any member of the app's group runs. Each one may write to the directories.
func (c *Copier) isHeld() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.holds) > 0
}

// limited writes no faster than its limiter allows.
type limited struct {
	io.ReadWriter
	ctx     context.Context
	limiter *rate.Limiter
}

const (
	pieceSize    = 16 << 10 // bytes
	burstsPerSec = 20
)

func setBandwidth(l *rate.Limiter, bytesPerSecond int64) {
	l.SetBurst(max(pieceSize, int(bytesPerSecond/burstsPerSec)))
	if bytesPerSecond == 0 {
		l.SetLimit(rate.Inf)
	} else {
		l.SetLimit(rate.Limit(bytesPerSecond))
	}
}

func (l limited) Write(p []byte) (written int, _ error) {
	if l.limiter.Limit() == rate.Inf {
		return l.ReadWriter.Write(p)
	}
	for piece := range slices.Chunk(p, pieceSize) {
		if err := l.limiter.WaitN(l.ctx, len(piece)); err != nil {
			return written, err
		}
		n, err := l.ReadWriter.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
