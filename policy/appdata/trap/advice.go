package trap

// What must the admin hear about the files that would stay behind, and which lines must the app get?

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Keys are what the app's file says about its data.
type Keys struct {
	Data, Disposable []config.Storage
	Copies           bool // it has copy_every
	OwesAnswer       bool // it is a new unit, and has none of data, mount and "data: none"
}

// Rival is another node that has files in one of the same places.
type Rival struct {
	Node node.Name
	Age  Age
}

// Age says how the files of a rival relate to those of this node.
type Age int

// The ages.
const (
	Unknown Age = iota
	Older       // the app has moved away from them
	Newer       // the app has made them while it was away
)

// Question asks the admin to file some places.
type Question struct {
	App    policy.App
	Places []Place
	Keys   Keys
	Rivals []Rival

	SettingsDirs []string // the directories of its package in /etc
}

const (
	namesMax  = 3  // keeps the cause of a remark short
	placesMax = 24 // keeps a line below the limit of its key
)

// IsProven reports whether the app is known to need one of the places.
func (q Question) IsProven() bool {
	return slices.ContainsFunc(q.Places, func(p Place) bool { return p.IsProven })
}

// Cause is for the check. It has no sizes, because each change of a remark is sent to all nodes.
func (q Question) Cause() string {
	for _, p := range q.Places {
		if len(p.Files) > 0 && !p.IsFile && p.IsProven == q.IsProven() {
			return q.shortCause() + ", with files such as " + p.Files[0]
		}
	}
	return q.shortCause()
}

func (q Question) shortCause() string {
	var dirs []string
	for _, p := range q.Places {
		if p.IsProven == q.IsProven() {
			dirs = append(dirs, p.Path)
		}
	}
	cause := status.JoinFirst(dirs, namesMax, ", ") + " would stay behind in a move"
	if q.IsProven() {
		return "its state in " + cause
	}
	return cause
}

// Text is for "regent apply". Its first line has the cause, and after the first full stop the cure. Each further line has a place.
func (q Question) Text() string {
	lines := []string{q.shortCause() + ". " + q.Cure() + q.settingsHint() + ". " + mayLack}
	return strings.Join(append(lines, q.placeLines()...), "\n")
}

// Note is Text in one line.
func (q Question) Note() string {
	return strings.Join(q.placeLines(), ", ") + " would stay behind in a move. " + q.Cure() + ". " + mayLack
}

// UnreadNote is for a search that has not seen all of some trees. The tree / stands for the search of the whole machine.
func UnreadNote(trees []string) string {
	dirs := slices.DeleteFunc(slices.Clone(trees), func(tree string) bool { return tree == "/" })
	if len(dirs) == 0 {
		return "the search for its files has ended early, because the machine has too many files to read in a few seconds. " +
			"The node goes on searching, and the check fails if it finds files that the key data does not name"
	}
	const text = "the search for its files has ended early in %s, which is too large or can't be read. If the app needs files there, name that directory in data"
	return fmt.Sprintf(text, status.JoinFirst(dirs, namesMax, ", "))
}

const mayLack = "This list can be incomplete, so add what else the app needs"

func (q Question) placeLines() (lines []string) {
	for _, p := range q.Places[:min(len(q.Places), placesMax)] {
		lines = append(lines, p.describe())
	}
	if more := len(q.Places) - placesMax; more > 0 {
		lines = append(lines, fmt.Sprintf("%d more (a parent directory in disposable covers all in it that data does not name)", more))
	}
	return lines
}

func (p Place) describe() string {
	var names []string
	for _, file := range p.Files {
		names = append(names, status.OneLine(strings.TrimPrefix(file, p.Path+"/")))
	}
	switch {
	case p.IsFile:
		return fmt.Sprintf("%s (%s)", p.Path, appdata.SizeWords(p.Size))
	case p.Count == 0:
		return p.Path + " (the service keeps its state there)"
	case p.Count > len(names):
		return fmt.Sprintf("%s (%s: %s and %d more)", p.Path, appdata.SizeWords(p.Size), strings.Join(names, ", "), p.Count-len(names))
	}
	return fmt.Sprintf("%s (%s: %s)", p.Path, appdata.SizeWords(p.Size), strings.Join(names, ", "))
}

// Cure says what to do. With the key data, the owner's files replace those of all other nodes. So it does not offer
// that key while another node has the older files.
func (q Question) Cure() string {
	lines := q.lines()
	if i := slices.IndexFunc(q.Rivals, func(r Rival) bool { return r.Age == Older }); i >= 0 {
		const back = "%s has the older files there, from before the app has moved. To go back to those, run: regent takeover %s --to %[1]s --lose-data. " +
			"If you don't need them, move them away on that machine. %[3]s"
		return fmt.Sprintf(back, q.Rivals[i].Node, q.App, lines[len(lines)-1])
	}
	switch {
	case len(q.Rivals) == 0:
	case q.Rivals[0].Age == Newer:
		lines = slices.Insert(lines, 0, string(q.Rivals[0].Node)+" has newer files there, which a copy would set aside")
	default:
		lines = slices.Insert(lines, 0, string(q.Rivals[0].Node)+" has files there too, so first make sure that the owner has the real ones")
	}
	return strings.Join(lines, ". ")
}

// rivalsHint is what a short advice keeps of Cure.
func (q Question) rivalsHint() string {
	if len(q.Rivals) == 0 {
		return ""
	}
	return string(q.Rivals[0].Node) + " has files there too. "
}

var mailInHome = lazy.Compile(`^/home/[^/]+/(Maildir|mail)$`)

// lines ends with the one for the key disposable.
func (q Question) lines() (lines []string) {
	var all, dirs, files []string
	for _, p := range q.Places[:min(len(q.Places), placesMax)] {
		all = append(all, p.Path)
		if p.IsFile {
			files = append(files, p.Path)
		} else {
			dirs = append(dirs, p.Path)
		}
	}
	if len(dirs) > 0 {
		keep := "Give the app: " + config.StorageLine("data", replacing(q.Keys.Data, dirs))
		if !q.Keys.Copies {
			keep += " and copy_every: 10s"
		}
		lines = append(lines, keep)
	}
	if len(files) > 0 {
		lines = append(lines, fmt.Sprintf("To keep %s, move that into a directory that data names", status.JoinFirst(files, namesMax, ", ")))
	}
	if slices.ContainsFunc(all, mailInHome.MatchString) {
		lines = append(lines, "Each new user would need an entry too, so better keep all mail in one directory"+seeRecipe+"postfix-with-dovecot")
	}
	lose := "What may be lost goes here instead: " + config.StorageLine("disposable", replacing(q.Keys.Disposable, all))
	if q.Keys.OwesAnswer {
		lose += ". If all may be lost, also write data: none"
	}
	return append(lines, lose)
}

// Unanswered is the refusal of a new unit for which no search has found anything. It follows the app's name.
func (q Question) Unanswered() string {
	return "does not say where its data is. No search finds all files of a service, so name its directories in the key data, " +
		"and add copy_every: 10s. For a shared disk, use mount. If it has nothing to keep, write data: none" + q.settingsHint()
}

// settingsHint is no question, because people change most settings, and the nodes compare those.
func (q Question) settingsHint() string {
	if !q.Keys.OwesAnswer || len(q.SettingsDirs) == 0 {
		return ""
	}
	return ". If the service itself changes its files in " + status.JoinFirst(q.SettingsDirs, namesMax, ", ") + ", name that in data too"
}

// replacing adds directories to a key. They take the place of the entries inside them.
func replacing(old []config.Storage, dirs []string) []config.Storage {
	all := slices.Clone(old)
	for _, dir := range dirs {
		all = slices.DeleteFunc(all, func(entry config.Storage) bool { return appdata.Contains(dir, string(entry)) })
		all = append(all, config.Storage(dir))
	}
	return all
}

// RivalsOf returns the other nodes that have files in the places of node self. recorded is from the app's record.
// has() says whether a node has such files now, and isKnown is false until that node is up, and has looked.
func RivalsOf(self node.Name, places []Place, recorded policy.Unfiled, nodes []node.Name, has func(node.Name) (hasFiles, isKnown bool)) (all []Rival) {
	rank := func(n node.Name) int {
		return slices.IndexFunc(recorded, func(r policy.Place) bool {
			return r.Node == n && slices.ContainsFunc(places, func(p Place) bool { return appdata.Overlap(p.Path, r.Dir) })
		})
	}
	for _, n := range nodes {
		hasFiles, isKnown := has(n)
		switch {
		case n == self, isKnown && !hasFiles:
		case rank(n) >= 0 && (rank(self) < 0 || rank(n) < rank(self)):
			all = append(all, Rival{n, Older})
		case rank(n) >= 0:
			all = append(all, Rival{n, Newer})
		case hasFiles && !recorded.Has(n):
			all = append(all, Rival{n, Unknown})
		}
	}
	return all
}

// LeftBehind is the remark of a standby that has a file in a place. It has no Text without a file.
func LeftBehind(file string, hasRun bool) trouble.Trouble {
	switch {
	case file == "":
		return trouble.Trouble{}
	case hasRun:
		return trouble.Trouble{
			Text:   "files such as " + file + " have stayed behind when the app moved",
			Advice: "Take what you need to the owner, and move the rest away. If they may be lost, name them in disposable",
		}
	}
	return trouble.Trouble{
		Text:   "it has files such as " + file + " where the owner has some that data does not name",
		Advice: "Compare them before you add that directory to data, because a copy would set them aside",
	}
}
