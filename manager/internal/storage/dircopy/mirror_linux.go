package dircopy

// Which files does a backup have? A target that is a mirror sets nothing aside, so its user must learn what a commit would destroy.

import (
	"context"
	"time"

	"github.com/regent/regent/policy/appdata"
)

func tally(t *appdata.Tally, path string, v version) {
	if !v.isRegular() {
		return
	}
	t.Add(appdata.TalliedFile{
		Path: path, Size: v.size, Seconds: time.Unix(0, v.mtime).Unix(),
		User: uint32(v.user()), Group: uint32(v.group()), Mode: v.permissions(),
	})
}

// TallyOf sums up the files that Serve would list.
func TallyOf(ctx context.Context, path string) (sum appdata.Tally, _ error) {
	root, err := resolve(path, false)
	if err != nil {
		return sum, about(path, err)
	}
	defer root.close()
	_, err = walk(root, skipping(), func(f found) error {
		tally(&sum, f.path, f.version)
		return ctx.Err()
	})
	return sum, about(path, err)
}

func (f *fetch) noteForeign(e entry) {
	if f.foreign == "" && e.step == remove && e.origin == foreign && e.ours.hasContent() {
		f.foreign = e.path
	}
}

// mirrored reads the plan, which is much quicker than another walk.
func (f *fetch) mirrored() (Mirror, error) {
	if !f.isMirror {
		return Mirror{}, nil
	}
	m := Mirror{Foreign: f.foreign}
	err := f.plan.each(func(e entry) error {
		tally(&m.Before, e.path, e.ours)
		tally(&m.After, e.path, e.committed().ours)
		return nil
	})
	return m, err
}
