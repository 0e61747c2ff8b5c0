package disk

import (
	"os"
	"path/filepath"
)

// linksMax is small, because each link of a cycle can multiply the work.
const linksMax = 8

// WithoutLinks resolves a clean, absolute path. It also follows a link to something that is missing,
// such as a directory on a disk that another node has.
func WithoutLinks(path string) string { return withoutLinks(path, linksMax) }

func withoutLinks(path string, linksLeft int) string {
	if path == filepath.Dir(path) || linksLeft == 0 {
		return path
	}
	dir := withoutLinks(filepath.Dir(path), linksLeft)
	path = filepath.Join(dir, filepath.Base(path))
	target, err := os.Readlink(path)
	if err != nil {
		return path
	} else if !filepath.IsAbs(target) {
		target = filepath.Join(dir, target)
	}
	return withoutLinks(filepath.Clean(target), linksLeft-1)
}
