package osproc

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"github.com/regent/regent/policy/config"
)

// User says which user a command runs as. The zero value is the user of this process.
type User struct {
	Name  string // empty: the user of this process
	Group string // empty: the main group of the user
}

// UserOf returns the user of an app's programs.
func UserOf(app config.App) User { return User{Name: app.User, Group: app.Group} }

// ErrNotRoot means that only root can start a command as another user.
var ErrNotRoot = errors.New("only a node that runs as root can start a command as another user")

// identity is a user of this machine.
type identity struct {
	ids []int    // IDs of the user, the main group and the supplementary groups
	env []string // HOME, USER and LOGNAME
}

// lookup finds the user on this machine. For the zero User it returns the zero identity.
func (u User) lookup() (id identity, err error) {
	if u == (User{}) {
		return identity{}, nil
	}
	found, err := user.Current()
	if u.Name != "" {
		found, err = user.Lookup(u.Name)
	}
	if err != nil {
		return identity{}, err
	}
	group := found.Gid
	if u.Group != "" {
		g, err := user.LookupGroup(u.Group)
		if err != nil {
			return identity{}, err
		}
		group = g.Gid
	}
	groups, err := found.GroupIds()
	if err != nil {
		return identity{}, err
	}
	for _, text := range append([]string{found.Uid, group}, groups...) {
		n, err := strconv.Atoi(text)
		if err != nil {
			return identity{}, err
		}
		id.ids = append(id.ids, n)
	}
	id.env = []string{"HOME=" + found.HomeDir, "USER=" + found.Username, "LOGNAME=" + found.Username}
	return id, nil
}

// Check returns ErrNotRoot if this process can't start commands as this user. If this process runs as
// root, Check returns nil even for an unknown user; the start of the app then fails.
func (u User) Check() error {
	if u == (User{}) || os.Geteuid() == 0 {
		return nil
	}
	if id, err := u.lookup(); err != nil || id.ids[0] != os.Geteuid() || id.ids[1] != os.Getegid() {
		return fmt.Errorf("user %q, group %q: %w", u.Name, u.Group, ErrNotRoot)
	}
	return nil
}

// Own lets the user, and no other user, read the files in dir. The directory still belongs to this
// process, because the user could otherwise put links there.
func (u User) Own(dir string) error {
	id, err := u.lookup()
	return errors.Join(err, id.own(dir))
}

func (id identity) own(dir string) error {
	if id.ids == nil {
		return nil
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"))
	for _, f := range files {
		if e := os.Lchown(f, id.ids[0], id.ids[1]); !errors.Is(e, os.ErrNotExist) { // a renewal of the login may have renamed it
			err = errors.Join(err, e)
		}
	}
	return errors.Join(err, os.Chmod(dir, 0o711))
}
