package storage

// How does the owner stamp for a copy? It writes an interim stamp into a second file, which stands for the stamp while it is the later one.
// On a full disk that file is overwritten in place. The stamp itself takes that risk only once, at the app's end.

import (
	"context"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

// interim returns a view of the same directory, with the second file as its stamp. Don't close it.
func (o *opened) interim() *opened {
	second := *o
	second.file += ".interim"
	return &second
}

// readInterim follows readStamp.
func (o *opened) readInterim() error {
	if !o.Kept {
		return nil
	}
	later, err := o.interim().readStamp()
	if later.Continues(o.Stamp) {
		o.Stamp = later
	}
	return err
}

// dropInterim only tidies up, because a file that stays continues no later stamp.
func (o *opened) dropInterim() {
	if o.root != nil {
		_ = o.interim().removeStamp()
	}
}

// stampInterim needs the turn. It leaves all that is wrong with a directory to refresh, which also writes the record.
func (o *owner) stampInterim(ctx context.Context, dirs []Dir) {
	for _, d := range dirs {
		dir := d.open(ctx, o.app)
		if err := o.writeInterim(ctx, dir); err != nil {
			o.Log.Debug("the node can't stamp the data for a copy", "app", string(o.app), "cause", err)
		}
		dir.close()
	}
}

func (o *owner) writeInterim(ctx context.Context, dir *opened) error {
	h := o.held[dir.Name]
	h.Stamp = h.Later(o.now())
	isIntact := h.Continues(dir.Stamp) && dir.Stamp.Age >= o.written[dir.Name].Age
	if !dir.Kept || !isIntact || h.Empty {
		return nil
	}
	if err := o.mayWrite(ctx); err != nil {
		return err
	}
	err := dir.interim().write(h.Stamp)
	if isFull(err) {
		err = dir.interim().overwrite(h.Stamp)
	}
	if err != nil {
		return err
	}
	o.held[dir.Name] = h
	o.written[dir.Name] = h.Entry
	o.unsaved = true
	return nil
}

// StampNow gives the directories of a running app and its record an interim stamp. It reports no failure, and soon stops
// waiting: the copy that asks for it matters most when the owner's disk fails, or the store is down.
func (st *Stamper) StampNow(ctx context.Context, app policy.App) {
	found, ok := st.owners.Load(app)
	if !ok {
		return
	}
	wishes := found.(*owner).wishes.Load()
	if wishes == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, wishMax)
	defer cancel()
	wishes.ask(ctx)
}

// stampWishes leads from StampNow to keepStamping. Only that loop stamps for a running instance, so no stamp follows the final one.
type stampWishes struct {
	next  chan chan struct{} // the loop closes each wish after its try
	ended chan struct{}      // is closed when the loop has ended
}

// ask returns after the loop's try. If the loop ends first, the final stamp follows.
func (w *stampWishes) ask(ctx context.Context) {
	wish := make(chan struct{})
	select {
	case w.next <- wish:
	case <-w.ended:
	case <-ctx.Done():
	}
	select {
	case <-wish:
	case <-w.ended:
	case <-ctx.Done():
	}
}

// await returns the next wish, or nil when it is time for a look.
func (w *stampWishes) await(ctx context.Context) chan struct{} {
	select {
	case wish := <-w.next:
		return wish
	case <-time.After(async.UntilBeat(lookEvery)):
	case <-ctx.Done():
	}
	return nil
}
