package dircopy

// Which files does a backup have? A target that is a mirror sets nothing aside, so its user must learn what a commit would destroy.

import (
	"context"
	"time"

	"github.com/regent/regent/policy/appdata"
)

func tally(t *appdata.Tally, path string, v version) {
	f := appdata.TalliedFile{Path: path, User: uint32(v.user()), Group: uint32(v.group()), Mode: uint32(v.mode)}
	switch {
	case v.isRegular():
		f.IsRegular = true
		f.Size = v.size
		f.Seconds = time.Unix(0, v.mtime).Unix()
		t.Add(f)
	case v.isDir(), v.hasContent(): // programs for backups leave sockets out
		t.Add(f)
	}
}

// TallyOf sums up the files that Serve would list.
func TallyOf(ctx context.Context, path string) (sum appdata.Tally, _ error) {
	root, err := resolve(path, false)
	if err != nil {
		return sum, about(path, err)
	}
	defer root.close()
	v, err := root.stat("")
	if err != nil {
		return sum, about(path, err)
	}
	tally(&sum, top, v)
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
	m := Mirror{Foreign: f.foreign, SameUsers: map[int]bool{}, SameGroups: map[int]bool{}}
	err := f.plan.each(func(e entry) error {
		tally(&m.Before, e.path, e.ours)
		after := e.committed().ours
		tally(&m.After, e.path, after)
		if !after.exists() || f.numericIDs { // the numbers of a container say nothing about the accounts of a machine
			return nil
		}
		if after.user() == e.theirs.user() {
			m.SameUsers[after.user()] = true
		}
		if after.group() == e.theirs.group() {
			m.SameGroups[after.group()] = true
		}
		return nil
	})
	return m, err
}
