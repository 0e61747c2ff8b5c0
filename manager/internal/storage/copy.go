package storage

import (
	"context"
	"io/fs"
	"math"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// What do the two ends of a copy need to know about the stamps?

// Sight is an app's record, and its directories after that. The lists are in the order of the Dirs.
type Sight struct {
	Record appdata.Record
	Found  []appdata.Found
	Places []Place
}

// Place is where a directory is on this machine.
type Place struct {
	Path string      // empty: a volume that does not exist
	Info fs.FileInfo // nil: it is missing
}

// See may hang.
func (st *Stamper) See(ctx context.Context, app policy.App, dirs []Dir) (Sight, error) {
	stored, err := st.Watched(app)
	if err != nil {
		return Sight{}, err
	}
	s := Sight{Record: stored.Record}
	for _, d := range dirs {
		o := d.open(ctx, app)
		o.Remote = o.Original && o.isRemote()
		o.close()
		s.Found = append(s.Found, appdata.ForCopy(s.Record, o.Found))
		s.Places = append(s.Places, Place{o.path, o.info})
	}
	return s, nil
}

// Moment describes this node for appdata.Offer.
func (st *Stamper) Moment(dirs []Dir, inUse bool) appdata.Moment {
	return appdata.Moment{Node: st.Self, Now: st.now(), Unstamped: interval(dirs), InUse: inUse}
}

// AwaitRecord returns when Watched has all that the store has now.
func (st *Stamper) AwaitRecord(ctx context.Context, app policy.App) error {
	stored, err := st.read(ctx, app)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestMax)
	defer cancel()
	for {
		watched, err := st.Watched(app)
		if err != nil || watched.Rev >= stored.Rev {
			return err
		}
		if !async.Sleep(ctx, 10*time.Millisecond) {
			return ctx.Err()
		}
	}
}

// Touch gives this node's final stamps the time at which another member of the group has ended. Files that are newer than a stamp
// count as written by somebody else, and are set aside after a move. But that member may have written until its end. Touch may hang.
//
// A stamp from before the start of that member stays as it is, because a user may have added files since.
func (st *Stamper) Touch(ctx context.Context, app policy.App, dirs []Dir, started policy.Time, ended time.Time) {
	for _, d := range dirs {
		o := d.open(ctx, app)
		if o.Stamp.Node == st.Self && o.Stamp.Final != 0 && o.Stamp.Time >= started {
			// On a busy machine, the app itself may have ended meanwhile. Its stamp must not get an earlier time than its last writes.
			if info, err := o.root.Lstat(o.file); err == nil && info.ModTime().Before(ended) {
				_ = o.root.Chtimes(o.file, ended, ended) // at worst, too much is set aside
			}
		}
		o.close()
	}
}

// FileName returns the name of an app's stamp. It has the name of the app, because several apps may use one directory.
func FileName(app policy.App) string { return appdata.FilePrefix + string(app) }

// TextForCopy returns the content of that file in a copy, or nil if the directory must stay empty.
func TextForCopy(e appdata.Entry) ([]byte, error) {
	if e.Empty {
		return nil, nil
	}
	noFile := appdata.FileID{Inode: math.MaxInt64} // so the copy can't pass for a shared directory
	text, err := policy.EncodeJSON(appdata.File{Stamp: e.Stamp, File: noFile})
	return append(text, '\n'), err
}
