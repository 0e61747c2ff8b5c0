package trap

// Which lines must an app with stranded state get?

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

// Keys are what the app's file says about its data.
type Keys struct {
	Data, Disposable []config.Storage
	Copies           bool // it has copy_every
}

// Place is a directory with state. If that is a directory of the system, which "data" can't name, Place is the file.
type Place struct {
	Path   string
	IsFile bool
}

// namesMax keeps the cause short. The lines to add have all directories.
const namesMax = 3

var mailInHome = regexp.MustCompile(`^/home/[^/]+/(Maildir|mail)$`)

// advise returns the cause, and the lines that keep the state.
func (k Keys) advise(state []Place) string {
	var all, files []string
	for _, p := range state {
		all = append(all, p.Path)
		if p.IsFile {
			files = append(files, p.Path)
		}
	}
	cause := fmt.Sprintf("its state in %s would stay behind in a move, because the key data does not name it", status.JoinFirst(all, namesMax, ", "))
	cure := "Give the app: " + config.StorageLine("data", replacing(k.Data, all))
	if len(files) > 0 {
		cure = fmt.Sprintf("Move %s into a directory of the app alone, and add that to data", status.JoinFirst(files, namesMax, ", "))
	}
	if !k.Copies {
		cure += " and copy_every: 10s"
	}
	if slices.ContainsFunc(all, mailInHome.MatchString) {
		cure += ". Each new user would need an entry too, so better keep all mail in one directory" + seeRecipe + "postfix-with-dovecot"
	}
	return strings.Join([]string{cause, cure, "Only if that state may be lost, write instead: " + config.StorageLine("disposable", replacing(k.Disposable, all))}, ". ")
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
