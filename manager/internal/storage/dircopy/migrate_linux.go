package dircopy

import "path/filepath"

// What older versions have left on a standby.

// Version 0.6.0 has made no wrapper around the files that it has set aside.

// wrap notes the new path before the move, so that no crash can hide the directory.
func wrap(home dir, r resting) (resting, error) {
	parent, name := filepath.Split(r.Path)
	wrapped := r
	wrapped.Path, wrapped.isWrapped = filepath.Join(parent, wrapperPrefix+r.ID, name), true
	if err := addPath(r.index, wrapped.Path); err != nil {
		return r, err
	}
	wrapper, err := home.private(wrapperPrefix+r.ID, true)
	if err != nil {
		return r, err
	}
	defer wrapper.close()
	if err := moveDurably(home, name, wrapper, name); err != nil {
		return r, err
	}
	return wrapped, dropPath(r.index, r.Path)
}
