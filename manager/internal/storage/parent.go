package storage

import (
	"context"

	"github.com/regent/regent/policy/appdata"
)

// openAsRecorded is Dir.open for a directory that may take the place of one inside it. On the last owner, the stamp of
// the inner directory then stands for the outer one, until a start has stamped that. A standby needs a copy first,
// because its other files in the outer directory are not the app's.
func (st *Stamper) openAsRecorded(ctx context.Context, r appdata.Record, d Dir) *opened {
	o := d.open(ctx, r.App)
	name := r.InnerDir(st.Self, o.Found)
	if name == "" {
		return o
	}
	inner := Dir{Name: name, Kept: d.Kept, Locate: func(context.Context) (string, error) { return name, nil }}.open(ctx, r.App)
	inner.close()
	o.Stamp = inner.Stamp
	o.Original = inner.Original
	return o
}
