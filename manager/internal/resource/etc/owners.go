package etc

// Which package has a file? A node with one unit searches for each file. A node with more lists all files once.

import (
	"bufio"
	"cmp"
	"hash/maphash"
	"io"
	"path"
	"slices"
	"strings"
	"unique"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
)

// searchesMax is enough for one unit, which has two files with two names each. The list of all files costs about as much.
const searchesMax = 4

// ownerLine does not match dpkg's lines about diversions.
var ownerLine = lazy.Compile(`(?m)^([\w+.-]+)(?::\w+)?[:,] `)

// firstOwner returns the first package that the text names, or "".
func firstOwner(text string) string {
	if found := ownerLine.FindStringSubmatch(text); found != nil {
		return found[1]
	}
	return ""
}

// ownerOf tries both names of a file, because /lib is a link to /usr/lib.
func (q *query) ownerOf(file string) string {
	other, inUsr := strings.CutPrefix(file, "/usr")
	if !inUsr {
		other = "/usr" + file
	}
	if owner := q.ownerOfName(file); owner != "" {
		return owner
	}
	return q.ownerOfName(other)
}

func (q *query) ownerOfName(file string) string {
	if owner, isKnown := q.known.owners[file]; isKnown {
		return owner
	}
	if q.known.index == nil && q.known.searches >= searchesMax && !q.failed {
		q.known.index = q.listEverything()
	}
	if owner, isSure := q.known.index.ownerOf(file, q.followsLinks); isSure {
		return owner
	}
	owner := q.search(file)
	if !q.failed {
		q.known.owners[file] = owner
	}
	return owner
}

// wildcards escapes a name for dpkg. The name of a unit may have a backslash, as in a\x2db.service.
var wildcards = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

func (q *query) search(file string) string {
	q.known.searches++
	if q.hasWildcards {
		file = wildcards.Replace(file)
	}
	return firstOwner(q.ask(q.owner, file))
}

// listEverything returns an empty index if the manager refuses or hangs. Searches then go on, one for each file.
func (q *query) listEverything() *index {
	lines, out := io.Pipe() // the whole text can have a hundred megabytes
	var all *index
	read := async.Go(func() { all = readIndex(lines) })
	wasListed := q.run(q.everything, out)
	_ = out.Close() // never fails
	<-read
	if !wasListed {
		return &index{}
	}
	return all
}

// index has the files of all packages.
type index struct {
	seed  maphash.Seed
	files []packagedFile // sorted by name
}

type packagedFile struct {
	name       uint64 // a hash of the last part of the path
	dir, owner unique.Handle[string]
}

func compareNames(a, b packagedFile) int { return cmp.Compare(a.name, b.name) }

func readIndex(text io.Reader) *index {
	x := &index{seed: maphash.MakeSeed()}
	owners := map[string]unique.Handle[string]{} // by the beginning of the line, which saves most of the matching
	for lines := bufio.NewReader(text); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			slices.SortFunc(x.files, compareNames)
			return x
		}
		names, file, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		owner, isKnown := owners[names]
		if !isKnown {
			owner = unique.Make(firstOwner(names + ": "))
			owners[names] = owner
		}
		if dir, name := path.Split(file); owner.Value() != "" && path.IsAbs(file) {
			x.files = append(x.files, packagedFile{maphash.String(x.seed, name), unique.Make(dir), owner})
		}
	}
}

// ownerOf is sure only if a search would give the same answer. The index may be nil.
func (x *index) ownerOf(file string, followsLinks bool) (owner string, isSure bool) {
	if x == nil || len(x.files) == 0 {
		return "", false
	}
	if !path.IsAbs(file) || path.Clean(file) != file { // each manager has its own rules for such a name
		return "", false
	}
	dir, name := path.Split(file)
	wanted := packagedFile{name: maphash.String(x.seed, name)}
	first, _ := slices.BinarySearchFunc(x.files, wanted, compareNames)
	for _, f := range x.files[first:] {
		if f.name != wanted.name {
			break
		}
		if !isSameDir(f.dir.Value(), dir, followsLinks) {
			continue
		}
		if owner != "" && owner != f.owner.Value() { // only rpm knows which of them comes first
			return "", false
		}
		owner = f.owner.Value()
	}
	return owner, true
}

func isSameDir(a, b string, followsLinks bool) bool {
	return a == b || followsLinks && disk.WithoutLinks(path.Clean(a)) == disk.WithoutLinks(path.Clean(b))
}
