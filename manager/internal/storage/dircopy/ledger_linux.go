package dircopy

// How does a standby know its large files without reading them? It keeps their sums, as long as their inodes, sizes and times
// stay the same. The sums are only in memory, so none outlives a power loss that may have damaged its file.

import "time"

// summed is a file whose content is known. The zero value is none.
type summed struct {
	version
	key  hashKey
	sums *sums
}

// sumsFor returns nil unless the file is still the same.
func (s summed) sumsFor(now version, key hashKey) *sums {
	if s.key != key || !s.sameState(now) {
		return nil
	}
	return s.sums
}

// account has the versions of one path.
type account struct {
	target, spare, staged summed
	isOpen                bool // the copy under way links and renames them, which changes their ctimes
	usedAt                time.Time
}

// ledger has the accounts of one target.
type ledger map[string]*account

func (l ledger) open(path string) *account {
	if l[path] == nil {
		l[path] = &account{}
	}
	l[path].isOpen = true
	l[path].usedAt = time.Now()
	return l[path]
}

// isPatched reports whether the last copy has made a file from changed blocks.
func (l ledger) isPatched(path string) bool { return l[path] != nil && l[path].staged.sums != nil }

// check forgets the files that somebody has changed during the copy. It comes before regent changes their ctimes itself.
func (l ledger) check(target *tree) {
	for path, a := range l {
		if now, _ := target.stat(path); !now.sameState(a.target.version) { // a missing file differs too
			a.target = summed{}
		}
	}
}

// settle follows the files after the tidying. A staged one counts only after a commit, which has synced it.
func (l ledger) settle(target, spares *tree, isCommitted bool, life time.Duration) {
	for path, a := range l {
		if a.isOpen {
			inTarget, _ := target.stat(path) // then no file fits
			inSpares, _ := spares.stat(sparePath(path))
			a.follow(inTarget, inSpares, isCommitted)
		}
		if a.target.sums == nil && a.spare.sums == nil || time.Since(a.usedAt) > life {
			delete(l, path)
		}
	}
}

func (a *account) follow(inTarget, inSpares version, isCommitted bool) {
	moved := []summed{a.target}
	if isCommitted {
		moved = append(moved, a.staged)
	}
	next := account{usedAt: a.usedAt}
	if a.spare.sameState(inSpares) {
		next.spare = a.spare
	}
	for _, s := range moved {
		switch {
		case s.sameFile(inTarget):
			next.target = summed{inTarget, s.key, s.sums}
		case s.sameFile(inSpares):
			next.spare = summed{inSpares, s.key, s.sums}
		}
	}
	*a = next
}

// noteFinished follows rsync, which has changed the times of a file.
func (l ledger) noteFinished(path string, staged version, target *tree) {
	a := l[path]
	if a == nil {
		return
	}
	if staged.sameFile(a.target.version) { // rsync has linked it
		a.target.version, _ = target.stat(path)
	}
	if staged.inode == a.staged.inode && staged.size == a.staged.size {
		a.staged.version = staged
	} else {
		a.staged = summed{}
	}
}
